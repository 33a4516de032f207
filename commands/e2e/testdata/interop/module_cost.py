"""Measures what signalbox_celery adds to an empty task, without events, results or logging, so that it weighs most.

As a program it takes a pool's name, and prints the microseconds of CPU time for a task without and with the module. The workers take
turns with small batches, so that they share whatever else slows the machine.
"""

import os
import random
import subprocess
import sys
import time
from pathlib import Path

import redis
from celery import Celery

ROUNDS, BATCH, PAIRS = 40, 100, 6

if os.environ.get("INTEROP_MODULE"):
    import signalbox_celery  # noqa: F401

app = Celery("module_cost", broker=os.environ["INTEROP_BROKER"])


@app.task(name="empty")
def empty() -> None:
    pass


def cpu_nanoseconds(pid: int) -> int:
    threads = list(Path(f"/proc/{pid}/task").iterdir())
    children = [int(child) for thread in threads for child in (thread / "children").read_text().split()]
    return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) + sum(map(cpu_nanoseconds, children))


def run_batch(client: redis.Redis, queue: str, pid: int) -> int:
    for _ in range(BATCH):
        empty.apply_async(queue="held")
    before = cpu_nanoseconds(pid)
    client.rename("held", queue)
    while client.exists(queue, "unacked"):
        time.sleep(0.01)
    return cpu_nanoseconds(pid) - before


def measure(pool: str) -> None:
    client = redis.Redis.from_url(os.environ["INTEROP_BROKER"])
    command = [sys.executable, "-m", "celery", "-A", "module_cost", "--quiet", "worker", "--pool", pool, "--concurrency", "1",
               "--without-gossip", "--without-mingle", "--without-heartbeat"]
    workers = [subprocess.Popen([*command, "--queues", f"q{i}", "--hostname", f"w{i}"], cwd=Path(__file__).parent,
                                env=os.environ | {"INTEROP_MODULE": "1" * (i % 2), "PYTHONHASHSEED": str(i // 2)})
               for i in range(2 * PAIRS)]
    try:
        totals = [0, 0]
        for turn in range(1 + ROUNDS):
            for i, worker in random.sample(list(enumerate(workers)), len(workers)):
                spent = run_batch(client, f"q{i}", worker.pid)
                totals[i % 2] += spent if turn else 0  # the first batch includes the start
        print(*(total / 1000 / (ROUNDS * BATCH * PAIRS) for total in totals))
    finally:
        for worker in workers:
            worker.terminate()
        for worker in workers:
            worker.wait()


if __name__ == "__main__":
    measure(sys.argv[1])
