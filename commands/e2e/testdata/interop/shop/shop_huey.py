from huey import RedisHuey
from work import REDIS, work

huey = RedisHuey("shop", url=REDIS)
job = huey.task()(work)


def send(key: str) -> None:
    job(key, retries=2 if key.startswith("flaky") else 0)
