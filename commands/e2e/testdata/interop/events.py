"""A Celery application without an agent. As a program it sends one task of each kind."""

import ctypes
import json
import os
import time
from typing import Any

from celery import Celery

app = Celery("events", broker=os.environ["INTEROP_BROKER"])
app.conf.update(
    broker_transport_options=json.loads(os.environ.get("INTEROP_OPTIONS", "{}")),
    task_default_queue="orders",
    task_send_sent_event=True,
    worker_pool_restarts="INTEROP_RESTARTS" in os.environ,
)


@app.task(name="flaky", bind=True)
def flaky(task: Any, **_arguments: str) -> None:
    if task.request.retries == 0:
        raise task.retry(countdown=0)


@app.task(name="read")
def read(n: float) -> None:
    raise ValueError(os.fsdecode(b"caf\xe9.pdf") if n == 15 else "no pages")


@app.task(name="endless")
def endless(*_arguments: str) -> None:
    time.sleep(3600)


@app.task(name="block")
def block(seconds: int) -> None:
    """Waits in a call that does not yield to gevent."""
    ctypes.CDLL(None).sleep(seconds)


def descend(depth: int, address: str) -> None:
    if depth == 0:
        raise KeyError("no order of " + address)
    ascend(depth - 1, address)


def ascend(depth: int, address: str) -> None:
    descend(depth, address)


deep = app.task(name="deep")(descend)

if __name__ == "__main__":
    deep.apply_async([50, "ada@example.com"], task_id="later", countdown=3600)
    deep.apply_async([50, "ada@example.com"], task_id="deep")
    deep.apply_async([0, ""], queue="mute")
    flaky.apply_async([], {"to": "ada@example.com", "api_key": "hunter2"}, task_id="flaky")
