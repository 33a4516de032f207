"""The application of the tests of brokers. As a program it sends tasks: one JSON argument lists queue, priority and countdown."""

import json
import os
import sys
import threading
import time

from celery import Celery
from celery.signals import worker_ready

app = Celery("brokers", broker=os.environ["INTEROP_BROKER"])
app.conf.update(
    broker_connection_retry_on_startup=True,
    broker_transport_options=json.loads(os.environ.get("INTEROP_OPTIONS", "{}")),
    worker_prefetch_multiplier=2,
)


def hold(_argument: str) -> None:
    """Runs until the worker is killed."""
    os.read(os.pipe()[0], 1)


def expire_reports() -> None:
    """Saves a test the minute that the agent waits before it asks its worker for details again."""
    from z4j_celery import worker_bootstrap

    while True:
        time.sleep(1)
        if worker_bootstrap._runtime is not None:
            worker_bootstrap._runtime.engines["celery"]._last_worker_stats_at = float("-inf")


def start_expiring(**_signal: object) -> None:
    threading.Thread(target=expire_reports, daemon=True).start()


app.task(name="hold")(hold)
worker_ready.connect(start_expiring)

if __name__ == "__main__":
    for options in json.loads(sys.argv[1]):
        app.send_task("hold", args=["body-of-a-message"], **options)
else:
    import z4j_celery  # noqa: F401  starts the agent once the worker is ready
