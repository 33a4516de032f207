import dramatiq
from dramatiq.brokers.redis import RedisBroker
from work import REDIS, Again, work

broker = RedisBroker(url=REDIS)
dramatiq.set_broker(broker)
job = dramatiq.actor(work, min_backoff=1, max_backoff=1, retry_when=lambda _retries, error: isinstance(error, Again))


def send(key: str) -> None:
    job.send(key)
