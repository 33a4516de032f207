"""Applications that declare their schedules, for the interop tests.

The module is Django's settings, the Celery application of `z4j-scheduler import`, and, run with the name of a framework, a
Flask or FastAPI application that starts and stops. INTEROP_KEY is an API key; the agent's own token is in Z4J_TOKEN.
"""

import asyncio
import os
import sys

from celery import Celery
from celery.schedules import crontab


def counting(name):
    return {name: {"task": "app.count", "kind": "interval", "expression": "1s", "args": [name], "queue": "interop"}}


SECRET_KEY = "interop"
INSTALLED_APPS = ["z4j_django"]
Z4J = {"brain_url": os.environ["Z4J_BRAIN_URL"], "project_id": "default", "token": os.environ["INTEROP_KEY"]}
Z4J_SCHEDULES = counting("django")
Z4J_RECONCILE_CELERY_BEAT = True
CELERY_BEAT_SCHEDULE = {"mondays": {"task": "app.count", "args": ["-"], "schedule": crontab(minute=0, hour=9, day_of_week="mon")}}

beat = Celery("beat")
beat.conf.beat_schedule = {
    "unlucky": {"task": "app.count", "args": ["-"], "schedule": crontab(minute=0, hour=9, day_of_month=13, day_of_week="friday")},
}


def start_flask():
    import z4j_flask
    from flask import Flask

    app = Flask(__name__)
    app.config.update(Z4J=Z4J, Z4J_SCHEDULES=counting("flask"), Z4J_SCHEDULE_OWNER="z4j-scheduler", Z4J_RECONCILE_AUTORUN=True)
    z4j_flask.Z4J(app)


async def start_fastapi():
    from fastapi import FastAPI
    from z4j_fastapi import z4j_lifespan

    app = FastAPI(lifespan=z4j_lifespan(**Z4J, z4j_schedules=counting("fastapi"), reconcile_autorun=True))
    async with app.router.lifespan_context(app):
        pass


if __name__ == "__main__":
    if sys.argv[1] == "flask":
        start_flask()
    else:
        asyncio.run(start_fastapi())
