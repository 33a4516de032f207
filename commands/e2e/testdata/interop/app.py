"""The Celery application of the interop tests; importing signalbox_celery is all that its worker does to get an agent.

INTEROP_REDIS is broker and result backend. Every execution appends one line to INTEROP_RAN, so that a test knows what ran
without asking either side.
"""

import gc
import json
import logging
import os
import time

gc.set_threshold(100_000)  # or a fifth of each worker's start goes into collecting among imports, which leave no garbage

import signalbox_celery  # noqa: F401  starts the agent once a worker is ready
from celery import Celery
from celery.exceptions import Ignore
from celery.worker.control import control_command
from z4j_celery.engine import CeleryEngineAdapter

app = Celery("app", broker=os.environ["INTEROP_REDIS"], backend=os.environ["INTEROP_REDIS"])
app.conf.update(
    broker_connection_retry_on_startup=True,
    task_default_queue="interop",
    task_track_started=True,
    worker_send_task_events=True,
    worker_pool_restarts=bool(os.environ.get("INTEROP_RESTARTS")),
    worker_hijack_root_logger=True,
)
if os.environ.get("INTEROP_EXTENDED"):
    app.conf.result_extended = True  # keeps the arguments of a task, so that it can be run again without being told them
# The agent tells of the first of equal failures only, unless it is asked for more.
logging.getLogger("z4j").setLevel(logging.DEBUG)


def get_health(self, get_health=CeleryEngineAdapter.get_health):
    with self.celery_app.connection_for_read() as broker:
        queues = self.celery_app.amqp.queues.items()
        depths = {name: queue(broker.default_channel).queue_declare().message_count for name, queue in queues}
    return get_health(self) | {"queue_depths": depths}


if os.environ.get("INTEROP_DEPTHS"):  # as applications do that followed an earlier manual
    CeleryEngineAdapter.get_health = get_health


@control_command()
def expire_report(_state):
    """Saves a test the minute for which the agent keeps its report on this worker."""
    from z4j_celery.worker_bootstrap import _runtime

    if _runtime is not None:
        _runtime.engines["celery"]._last_worker_stats_at = float("-inf")


def ran(task, *args):
    line = json.dumps({"id": task.request.id, "name": task.name, "args": args}) + "\n"
    fd = os.open(os.environ["INTEROP_RAN"], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    try:
        os.write(fd, line.encode())
    finally:
        os.close(fd)


@app.task(name="app.add", bind=True)
def add(self, a, b):
    ran(self, a, b)
    return a + b


@app.task(name="app.check", bind=True)
def check(self, value):
    ran(self, value)
    if value < 0:
        raise ValueError(f"negative: {value}")
    return value


@app.task(name="app.flaky", bind=True, max_retries=1)
def flaky(self, value):
    ran(self, value)
    if self.request.retries == 0:
        raise self.retry(exc=RuntimeError("once more"), countdown=0)
    return value


@app.task(name="app.count", bind=True)
def count(self, key):
    return app.backend.client.hincrby("runs", key, 1)


@app.task(name="app.once", bind=True)
def once(self, key):
    if app.backend.client.hincrby("runs", key, 1) == 1:
        raise ValueError(f"the first time of {key}")


@app.task(name="app.order")
def order(key, failures):
    if app.backend.client.hincrby("runs", key, 1) <= failures:
        raise ConnectionError("the gateway did not answer")


@app.task(name="app.charge")
def charge(order):
    order["amount"] *= 100
    if app.backend.client.hincrby("runs", f"charged {order['amount']}", 1) == 1:
        raise ConnectionError("the gateway did not answer")


@app.task(name="app.slow", bind=True)
def slow(self, seconds):
    ran(self, seconds)
    time.sleep(seconds)
    return seconds


def gated(self, key):
    ran(self, key)
    while not app.backend.client.blpop(f"release:{key}", timeout=1):
        pass
    if key == "bad":
        raise ValueError(key)


app.task(name="app.gated", bind=True)(gated)
app.task(name="app.untracked", bind=True, ignore_result=True)(gated)


@app.task(name="app.endless", bind=True)
def endless(self, how):
    ran(self, how)
    if how == "ignore":
        raise Ignore()
    if how == "replace":
        self.replace(endless.s("replacement").set(queue="later"))


@app.task(name="app.held", bind=True, track_started=False)  # Celery's default: the backend says PENDING while it runs
def held(self):
    while not app.backend.client.blpop(f"release:{self.request.id}", timeout=1):
        pass


@app.task(name="app.leak", bind=True)
def leak(self, template, fail):
    """Fills in a password that is in neither its arguments nor its source lines."""
    ran(self, template, fail)
    password = os.environ["INTEROP_PASSWORD"]
    if fail:
        raise ConnectionError(template.replace("XXX", password))
    return {"user": "bob", "password": password}
