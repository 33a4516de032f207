import signalbox_celery  # noqa: F401  connects the worker to Signalbox
from celery import Celery

app = Celery("tasks", broker="redis://redis:6379/0", backend="redis://redis:6379/1")
app.conf.worker_send_task_events = True  # started, succeeded, failed
app.conf.result_extended = True  # keeps arguments, which a rebuilt retry needs


@app.task
def add(a, b):
    return a + b
