"""The application of the tests of brokers. As a program it sends tasks: one JSON argument lists queue, priority and countdown."""

import json
import os
import sys

from celery import Celery

app = Celery("brokers", broker=os.environ["INTEROP_BROKER"])
app.conf.update(
    broker_connection_retry_on_startup=True,
    broker_transport_options=json.loads(os.environ.get("INTEROP_OPTIONS", "{}")),
    worker_prefetch_multiplier=2,
)


def hold(_argument: str) -> None:
    """Runs until the worker is killed."""
    os.read(os.pipe()[0], 1)


app.task(name="hold")(hold)

if __name__ == "__main__":
    for options in json.loads(sys.argv[1]):
        app.send_task("hold", args=["body-of-a-message"], **options)
else:
    import z4j_celery  # noqa: F401  starts the agent once the worker is ready
