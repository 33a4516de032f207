"""Sends 33 tasks that fail, some with values that Celery accepts and strict JSON or a string field does not."""

import uuid

from events import app, read


def odd_id(value: object) -> object:
    """Over AMQP, Celery can send only a string as a task's own id."""
    return str(value) if "amqp" in app.conf.broker_url else value


for n in range(30):
    read.apply_async([n], task_id=f"read-{n}")
read.apply_async([0], task_id=odd_id(uuid.UUID("3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10")))
read.apply_async([float("nan")], task_id=odd_id(4711))
read.apply_async([0], task_id="child", parent_id=4711, root_id=4711)
read.apply_async([0], task_id=odd_id(4712), countdown=3600)
