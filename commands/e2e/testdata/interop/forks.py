"""Makes a worker fork while a thread waits for the reply to an inspection, which the agent does for a moment every minute.
For the task "follow_up", the thread publishes task-sent instead, which the agent does with each retry.

INTEROP_RECIPE is code to add to the application. As a program it sends a task: the arguments are its name and how many.
"""

import faulthandler
import functools
import os
import sys
import threading
import time
from pathlib import Path
from typing import Any

from brokers import app
from celery.signals import task_received

RAN = Path(os.environ["INTEROP_RAN"])

if recipe := os.environ.get("INTEROP_RECIPE"):
    exec(recipe)  # noqa: S102
    app.conf.worker_proc_alive_timeout = 3600  # so a single process that hangs keeps the tasks from ending


class StuckProducer:
    """Is in the middle of publishing for as long as the worker runs."""

    def __init__(self) -> None:
        self.has_begun = threading.Event()

    def publish(self, *_args: object, **_options: object) -> None:
        self.has_begun.set()
        threading.Event().wait()


@functools.cache
def start_publishing() -> None:
    producer = StuckProducer()
    threading.Thread(target=app.amqp._event_dispatcher.publish, args=("task-sent", {}, producer), daemon=True).start()
    producer.has_begun.wait()


@functools.cache
def start_inspecting() -> None:
    threading.Thread(target=app.control.inspect(["nobody"], timeout=3600).stats, daemon=True).start()
    while not any(getattr(connection._default_channel, "_in_poll", None) for connection in list(app.pool._dirty)):
        time.sleep(0.01)


@task_received.connect
def force_race(request: Any, **_signal: object) -> None:
    if request.name == "follow_up":
        start_publishing()
    elif request.name != "plain":
        start_inspecting()


@app.task(name="plain")
def plain(_count: int) -> None:
    pass


def note_run() -> None:
    app.send_task("plain", [0], queue="unread")
    assert app.pool.limit == 10 and "collect_resource" not in vars(app.pool), "the pool of a task that sends tasks was changed"
    with RAN.open("a") as file:
        file.write(f'{{"id": "{os.getpid()}"}}\n')


@app.task(name="alone")
def alone(_count: int) -> None:
    note_run()


@app.task(name="follow_up")
def follow_up(_count: int) -> None:
    app.conf.task_send_sent_event = True
    vars(app.amqp).pop("send_task_message", None)  # it has read the setting
    faulthandler.dump_traceback_later(5, file=2)
    note_run()
    faulthandler.cancel_dump_traceback_later()


@app.task(name="together")
def together(count: int) -> None:
    note_run()
    while len(RAN.read_text().splitlines()) < count:
        time.sleep(0.1)


if __name__ == "__main__":
    for _ in range(int(sys.argv[2])):
        app.send_task(sys.argv[1], [int(sys.argv[2])])
