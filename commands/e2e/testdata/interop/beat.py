"""The application of app.py with a schedule, for `celery -A beat beat`. Its agent is started as docs/schedules.md says."""

import os

from app import app
from celery.schedules import crontab
from celery.signals import beat_init
from z4j_bare import install_agent
from z4j_celerybeat import CeleryBeatSchedulerAdapter

app.conf.timezone = "Europe/Berlin"
app.conf.beat_schedule = {
    "tick": {"task": "app.count", "schedule": 2.0, "args": ("tick",)},
    "broken": {"task": "app.check", "schedule": 2.0, "kwargs": {"value": -1}},
    "yearly": {"task": "app.add", "schedule": crontab("30", "1", day_of_month="1", month_of_year="7"), "args": (1, 2)},
}
if os.environ.get("INTEROP_REPAIRED"):
    del app.conf.beat_schedule["broken"]


@beat_init.connect
def start_agent(**_: object) -> None:
    install_agent(engines=[], schedulers=[CeleryBeatSchedulerAdapter(celery_app=app)])
