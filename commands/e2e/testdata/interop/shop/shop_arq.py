import asyncio

from arq import Retry, create_pool
from arq.connections import RedisSettings
from work import REDIS, Again, work


async def job(_context: dict[str, object], key: str) -> None:
    try:
        await asyncio.to_thread(work, key)
    except Again:
        raise Retry(defer=0) from None


class WorkerSettings:
    functions = (job,)
    redis_settings = RedisSettings.from_dsn(REDIS)
    max_jobs = 1


async def enqueue(key: str) -> None:
    pool = await create_pool(WorkerSettings.redis_settings)
    await pool.enqueue_job("job", key)
    await pool.aclose()


def send(key: str) -> None:
    asyncio.run(enqueue(key))
