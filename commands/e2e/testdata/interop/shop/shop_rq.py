from redis import Redis
from rq import Queue, Retry
from work import REDIS


def send(key: str) -> None:
    Queue(connection=Redis.from_url(REDIS)).enqueue("work.work", key, retry=Retry(max=2) if key.startswith("flaky") else None)
