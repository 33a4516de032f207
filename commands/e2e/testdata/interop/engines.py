"""One process with a worker each of Dramatiq, Huey, arq and taskiq, and one agent for all four."""

import asyncio
import logging
import os

import arq.connections
import arq.worker
import dramatiq
from dramatiq.brokers.redis import RedisBroker
from huey import SqliteHuey
from taskiq import InMemoryBroker
from z4j_arq import ArqEngineAdapter
from z4j_bare.install import install_agent
from z4j_dramatiq import DramatiqEngineAdapter
from z4j_huey import HueyEngineAdapter
from z4j_taskiq import TaskiqEngineAdapter

from jobs import RAN, work

SOCKET = os.environ["INTEROP_REDIS"].removeprefix("redis+socket://")


def start_dramatiq():
    broker = RedisBroker(url="unix://" + SOCKET)
    dramatiq.actor(work, broker=broker, max_retries=0)
    dramatiq.Worker(broker, queues={"default"}, worker_threads=1).start()
    return DramatiqEngineAdapter(broker=broker)


def start_huey():
    huey = SqliteHuey(filename=str(RAN.with_name("huey.db")))
    huey.task()(work)
    for _, thread in huey.create_consumer(max_delay=0.2).worker_threads:
        thread.start()
    return HueyEngineAdapter(huey=huey)


def start_taskiq():
    broker = InMemoryBroker()
    broker.register_task(lambda key: work(key), task_name="work")
    return TaskiqEngineAdapter(broker=broker, broker_loop=asyncio.get_running_loop())


async def arq_work(_context, key):
    await asyncio.to_thread(work, key)


async def main():
    logging.basicConfig(level=logging.INFO)
    settings = arq.connections.RedisSettings(unix_socket_path=SOCKET, conn_timeout=60)
    engines = [start_dramatiq(), start_huey(), start_taskiq(), ArqEngineAdapter(redis_settings=settings)]
    install_agent(engines=engines, autostart=True)
    functions = [arq.worker.func(arq_work, name="work")]
    await arq.worker.Worker(functions, redis_settings=settings, allow_abort_jobs=True, handle_signals=False).async_run()


asyncio.run(main())
