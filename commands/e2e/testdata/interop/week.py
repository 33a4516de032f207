"""A shop's tasks on the application of app.py. It logs each task that it sends, each run and each outcome, without asking the agent."""

import os
import time
from datetime import UTC, datetime, timedelta
from typing import Any

import time_machine
from app import app
from celery import Task, chain, chord, signals
from celery.worker.request import Request
from rq import Queue
from week_jobs import log, thumbnail

if offset := os.environ.get("WEEK_CLOCK_OFFSET"):
    time_machine.travel(time.time() + float(offset)).start()

app.conf.task_default_queue = "default"  # also of retries, which the agent sends without their queue
app.conf.beat_schedule = {"tick": {"task": "week.tick", "schedule": 1.0}}


@signals.after_task_publish.connect
def on_sent(headers: dict[str, Any], **_: object) -> None:
    log("sent", headers["id"])


@signals.task_prerun.connect
def on_started(task: Task, task_id: str, kwargs: dict[str, Any], **_: object) -> None:
    log("started", task_id, engine="celery", name=task.name, queue=task.request.delivery_info["routing_key"], key=kwargs.get("key"))


@signals.task_success.connect
def on_success(sender: Task, **_: object) -> None:
    log("success", sender.request.id)


@signals.task_retry.connect
def on_retry(request: Any, **_: object) -> None:
    log("retry", request.id)


class LoggedTask(Task):
    def on_failure(self, exc: Exception, task_id: str, *_: object) -> None:
        log("failure", task_id, exception=type(exc).__name__)


@signals.task_revoked.connect
def on_expired(sender: Task, request: Any, **_: object) -> None:
    """Celery drops an expired task before it announces its receipt, so no event has its queue."""
    log("revoked", request.id, engine="celery", name=sender.name)


class KilledRequest(Request):
    """A process that is killed at the hard time limit cannot log that, so its parent does."""

    def on_timeout(self, soft: bool, timeout: float) -> None:
        super().on_timeout(soft, timeout)
        log("failure", self.id, exception="TimeLimitExceeded")


def is_first_run(key: str) -> bool:
    return bool(app.backend.client.hincrby("runs", key, 1) == 1)


@app.task
def tick() -> None:
    pass


@app.task(base=LoggedTask)
def divide(a: float, b: float) -> float:
    return a / b


@app.task
def total(parts: list[float]) -> float:
    return sum(parts)


@app.task(base=LoggedTask, bind=True, autoretry_for=(ConnectionError,), max_retries=2, default_retry_delay=0)
def fetch(self: Task, failures: int) -> None:
    if self.request.retries < failures:
        raise ConnectionError("reset")


@app.task(base=LoggedTask, soft_time_limit=2)
def crawl() -> None:
    time.sleep(3600)


@app.task(time_limit=2, Request=KilledRequest)
def hang() -> None:
    time.sleep(3600)


@app.task
def export() -> None:
    time.sleep(3600)


@app.task(base=LoggedTask)
def charge(key: str, card: bool) -> None:
    """Fails once, for one of two causes. A bulk retry repairs it."""
    if is_first_run(key):
        raise PermissionError(key) if card else LookupError(key)


@app.task(base=LoggedTask)
def send_receipt(key: str) -> None:
    """Fails once. A rule repairs it."""
    if is_first_run(key):
        raise TimeoutError(key)


@app.task(base=LoggedTask)
def send_fax(key: str) -> None:
    """Always fails, so the rule runs out of retries."""
    raise OSError(key)


@app.task
def day(name: str, queue: str, now: float) -> None:
    """Sends a day's work. The caller says what time it is, since this worker's clock may be off."""
    at = datetime.fromtimestamp(now, UTC)

    def step(*args: float) -> Any:
        return divide.s(*args).set(queue=queue)

    work = [
        crawl.s(),
        chain(step(8, 2), step(2), step(2)),
        chain(step(8, 2), step(0), step(2)),  # its last step is never sent
        chord([step(n, 1) for n in range(3)], total.s().set(queue=queue)),
        step(1, 1).set(eta=at + timedelta(seconds=2)),
        step(1, 1).set(expires=at - timedelta(minutes=1)),
        *(fetch.s(failures) for failures in (1, 2, 3)),
        *(charge.s(key=f"charge {name} {n}", card=n % 2 == 0) for n in range(5)),
    ]
    for signature in work:
        signature.apply_async(queue=queue)
    # A rule retries these, which it does only where the retry stays on the task's queue.
    for n in range(3):
        send_receipt.delay(key=f"receipt {name} {n}")
    send_fax.delay(key=f"fax {name}")
    for width in (64, 0, 128):
        log("sent", Queue("interop", connection=app.backend.client).enqueue(thumbnail, width).id)
