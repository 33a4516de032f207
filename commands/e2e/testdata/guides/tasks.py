"""The Celery application of the guides that take a running worker as given."""

import signalbox_celery  # noqa: F401
from celery import Celery

app = Celery("tasks", broker="redis://127.0.0.1:6379/0", backend="redis://127.0.0.1:6379/1")
app.conf.update(worker_send_task_events=True, result_extended=True, task_track_started=True)


@app.task
def add(a: int, b: int) -> int:
    return a + b


@app.task
def fail(message: str = "the mail server is down") -> None:
    raise ConnectionError(message)
