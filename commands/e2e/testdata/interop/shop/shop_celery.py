from celery import Celery
from work import REDIS, Again, work

app = Celery("shop", broker=REDIS, backend=REDIS)
app.conf.worker_concurrency = 1
app.conf.worker_prefetch_multiplier = 1
job = app.task(name="work", autoretry_for=(Again,), default_retry_delay=0)(work)


def send(key: str) -> None:
    job.delay(key)
