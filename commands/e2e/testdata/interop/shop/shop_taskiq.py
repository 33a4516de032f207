import asyncio

from taskiq import SimpleRetryMiddleware
from taskiq_redis import ListQueueBroker
from work import REDIS, Again, work

broker = ListQueueBroker(REDIS, socket_timeout=None)
broker.add_middlewares(SimpleRetryMiddleware(default_retry_count=3, types_of_exceptions=(Again,)))


@broker.task(task_name="work", retry_on_error=True)
async def job(key: str) -> None:
    await asyncio.to_thread(work, key)


async def enqueue(key: str) -> None:
    await job.kiq(key)
    await broker.connection_pool.disconnect()


def send(key: str) -> None:
    asyncio.run(enqueue(key))
