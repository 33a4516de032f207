"""An application with signalbox_celery whose tasks fail in every way, until the file INTEROP_RAN.fixed exists.

Each run appends to INTEROP_RAN what the task was given. As a program it sends the cases that its arguments name; a case's name is
also its task's id.
"""

import json
import os
import signal
import sys
import time
import uuid
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

from celery import Celery, chord, group
from celery.exceptions import Ignore, Reject
from celery.schedules import crontab
from celery.signals import task_retry
from celery.worker.request import Request
from kombu import Exchange, Queue

RAN = Path(os.environ["INTEROP_RAN"])

app = Celery("reported")
if "DJANGO_SETTINGS_MODULE" in os.environ:
    app.config_from_object("django.conf:settings", namespace="CELERY")  # the settings import the module
else:
    import signalbox_celery  # noqa: F401

app.conf.update(
    broker_url=os.environ["INTEROP_BROKER"],
    broker_transport_options=json.loads(os.environ.get("INTEROP_OPTIONS", "{}")),
    result_backend=os.environ["INTEROP_REDIS"],
    result_extended=True,
    accept_content=["json", "pickle"],
    task_send_sent_event=True,
    task_queues=[Queue("celery"), Queue("orders", routing_key="orders", max_priority=9), Queue("eu", Exchange("regions", "topic"), "eu.#")],
    task_routes={"routed": {"queue": "orders"}},
    worker_lost_wait=0.1,
    beat_schedule={
        "often": {"task": "plain", "schedule": 1.5, "args": ["succeed"]},
        "nightly": {"task": "plain", "schedule": crontab("*/15", "3,4"), "args": ["succeed"], "kwargs": {"password": "hunter2"}},
    },
)


def note(name: str, task_id: str, *args: object) -> None:
    with RAN.open("a") as file:
        file.write(json.dumps({"id": task_id, "name": name, "args": args}) + "\n")


def is_first_run(task_id: str) -> bool:
    return RAN.read_text().count(f'"id": "{task_id}"') == 1


def work(self: Any, how: str, *args: Any, **kwargs: Any) -> str:
    request = self.request
    given = {"args": repr(args), "kwargs": repr(kwargs), "headers": repr(sorted((request.headers or {}).items())),
             "errbacks": [errback["task"] for errback in request.errbacks or ()]}
    given |= {name: request.delivery_info.get(name) for name in ("routing_key", "priority")}
    given |= {name: request.get(name) for name in ("timelimit", "retries", "expires", "stamps", "argsrepr", "root_id", "reply_to")}
    note(self.name, request.id, given)
    if RAN.with_suffix(".fixed").exists() or (how.endswith(" once") and not is_first_run(request.id)):
        return "done"
    match how.removesuffix(" once"):
        case "succeed":
            return "done"
        case "mutate":
            args[0]["amount"] *= 100
            (request.headers or {}).get("trace", {})["span"] = "changed"
        case "hang":
            time.sleep(60)
        case "wait":
            while not RAN.with_suffix(".fixed").exists():
                time.sleep(0.1)
            return "done"
        case "die":
            os.kill(os.getpid(), signal.SIGKILL)
        case "requeue":
            raise Reject(requeue=True)
        case "ignore":
            raise Ignore
    raise ConnectionError("the gateway did not answer")


class NotingRequest(Request):
    def on_failure(self, *args: Any, **kwargs: Any) -> None:
        super().on_failure(*args, **kwargs)
        note("request", self.id + " request")


def leave(**_signal: object) -> None:
    """Makes a solo worker hand the task's next attempt to another."""
    os.kill(os.getpid(), signal.SIGTERM)


if "INTEROP_LEAVES" in os.environ:
    task_retry.connect(leave)


def task(name: str, **options: object) -> Any:
    return app.task(name=name, bind=True, **options)(work)


plain = task("plain")
routed = task("routed")
retrying = task("retrying", autoretry_for=[ConnectionError], max_retries=2, default_retry_delay=0.2)
late = task("late", acks_late=True, reject_on_worker_lost=True, acks_on_timeout=False)
custom = task("custom", Request="reported:NotingRequest")


@app.task(name="finish", bind=True)
def finish(self: Any, _result: object, case: str) -> None:
    note("finish", case + " finished")


@app.task(name="errback")
def errback(request: Any, *_details: object) -> None:
    note("errback", request.id + " errback")


def send(case: str) -> None:
    def typed(task: Any, how: str, **options: object) -> Any:
        arguments = ({"amount": Decimal("5.10")}, datetime(2027, 1, 2, 3, 4, tzinfo=UTC), b"\xff\x00", 1.0)
        options = {"task_id": case, "queue": "orders", "priority": 5, "time_limit": 50, "soft_time_limit": 40, "expires": 3600,
                   "headers": {"tenant": "acme", "trace": {"span": "first"}}} | options
        return task.s(how, *arguments, order=uuid.uuid5(uuid.NAMESPACE_OID, case)).set(**options).on_error(errback.s())

    def alone(task: Any, *args: object, **options: object) -> Any:
        return task.s(*args).set(task_id=case, **options)

    then = finish.s(case)
    {
        "exception": lambda: typed(plain, "mutate") | then,
        "pickled": lambda: typed(plain, "raise", serializer="pickle", compression="zlib") | then,
        "soft": lambda: typed(plain, "hang", soft_time_limit=1) | then,
        "hard": lambda: typed(plain, "hang", soft_time_limit=None, time_limit=1) | then,
        "killed": lambda: typed(plain, "die") | then,
        "mutated": lambda: typed(retrying, "mutate") | then,
        "unchanged": lambda: typed(retrying, "raise") | then,
        "stopped": lambda: typed(plain, "raise") | then,
        "custom": lambda: alone(custom, "raise"),
        "unregistered": lambda: app.signature("missing", task_id=case),
        "large": lambda: alone(plain, "raise", "x" * (1 << 20)),
        "topic": lambda: alone(plain, "raise", queue="eu", routing_key="eu.de"),
        "routed": lambda: alone(routed, "raise", queue="celery"),
        "shadowed": lambda: alone(plain, "raise", shadow="nightly reports"),
        "hidden": lambda: alone(retrying, "raise", "hunter2", argsrepr="(<hidden>)"),
        "visible": lambda: alone(retrying, "mutate", {"amount": 5}, (1,)),
        "member": lambda: chord([alone(plain, "raise", case), plain.s("succeed")], then),
        "before member": lambda: chord([alone(plain, "raise") | plain.si("succeed"), plain.s("succeed")], then),
        "before chord": lambda: alone(plain, "raise") | group(plain.si("succeed"), plain.si("succeed")) | then,
        "retried": lambda: alone(retrying, "raise once") | then,
        "requeued": lambda: alone(late, "requeue once") | then,
        "requeued when killed": lambda: alone(late, "die once") | then,
        "requeued when late": lambda: alone(late, "hang once", time_limit=1) | then,
        "slow": lambda: alone(plain, "wait", "hunter2", argsrepr="(<hidden>)", time_limit=50),
        "ignored": lambda: alone(plain, "ignore"),
    }[case]().apply_async()


if __name__ == "__main__":
    for name in sys.argv[1:]:
        send(name)
