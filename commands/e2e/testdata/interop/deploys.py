"""The Django application that is deployed again and again. It notes each start and end in INTEROP_RAN.

As a program it sends tasks until its input is closed.
"""

import itertools
import json
import os
import select
import sys
import time
from typing import Any

from celery import Celery
from celery.exceptions import Ignore
from kombu.exceptions import OperationalError

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "settings")
app = Celery("deploys")
app.config_from_object("django.conf:settings", namespace="CELERY")


def note(task: Any, what: str) -> None:
    line = json.dumps({"id": task.request.id, "name": what, "args": [task.request.hostname, time.time()]}) + "\n"
    fd = os.open(os.environ["INTEROP_RAN"], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    os.write(fd, line.encode())
    os.close(fd)


def run(task: Any, how: str, **_secrets: str) -> None:
    note(task, "started")
    if how == "slow":
        time.sleep(4)
    if how == "flaky" and task.request.retries == 0:
        note(task, "retry")
        raise task.retry(countdown=0)
    if how == "bad":
        note(task, "failure")
        raise ValueError("no order for ada@" + "example.com")
    if how == "ignore":
        note(task, "unknown")
        raise Ignore()
    if how == "replace":
        note(task, "unknown")
        task.replace(job.s("quick"))
    note(task, "success")


job = app.task(name="job", bind=True)(run)
unkept = app.task(name="unkept", bind=True, ignore_result=True)(run)

if __name__ == "__main__":
    for how in itertools.cycle(["quick", "slow", "flaky", "quick", "bad", "unkept", "ignore", "slow", "replace", "quick"]):
        if select.select([sys.stdin], [], [], 0.5)[0]:
            break
        try:
            (unkept if how == "unkept" else job).apply_async([how], {"db_password": "hunter2"}, ignore_result=how == "unkept")
        except (OperationalError, RuntimeError) as error:
            print("the broker is away:", error, file=sys.stderr)
