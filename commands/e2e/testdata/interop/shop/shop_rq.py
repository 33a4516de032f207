from redis import Redis
from rq import Queue, Retry
from work import REDIS


def send(key: str) -> None:
    retry = Retry(max=2) if key.startswith("flaky") else None
    result_ttl = 0 if key == "forgotten" else None
    Queue(connection=Redis.from_url(REDIS)).enqueue("work.work", key, retry=retry, result_ttl=result_ttl)
