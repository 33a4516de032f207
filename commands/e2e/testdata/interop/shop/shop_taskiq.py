import asyncio

from taskiq import SimpleRetryMiddleware
from taskiq_redis import RedisStreamBroker
from work import REDIS, Again, work

broker = RedisStreamBroker(REDIS)
broker.add_middlewares(SimpleRetryMiddleware(default_retry_count=3, types_of_exceptions=(Again,)))


@broker.task(task_name="work", retry_on_error=True)
async def job(key: str) -> None:
    await asyncio.to_thread(work, key)


async def enqueue(key: str) -> None:
    await broker.startup()
    await job.kiq(key)
    await broker.shutdown()


def send(key: str) -> None:
    asyncio.run(enqueue(key))
