"""Prints generated arguments of crontab() as the adapter reports them, each with the runs that Celery computes for it."""

import json
import random
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from celery.schedules import crontab
from z4j_celerybeat.mapper import map_static_entry

FORMS = 600
RUNS = 6
START = datetime(2027, 3, 5, 8, 10, tzinfo=UTC)
MONTHS = ["jan", "February", "MAR", "apr", "may", "June", "jul", "aug", "sept", "oct", "nov", "dec"]
DAYS = ["sun", "Monday", "tues", "WED", "thurs", "fri", "sat"]
FIELDS: dict[str, tuple[int, int, list[str]]] = {
    "minute": (0, 59, []),
    "hour": (0, 23, []),
    "day_of_month": (1, 31, []),
    "month_of_year": (1, 12, MONTHS),
    "day_of_week": (0, 6, DAYS),
}

rng = random.Random(1)


def argument(first: int, last: int, names: list[str]) -> object:
    def number() -> int:
        return rng.randint(first, last)

    def word() -> str:
        n = number()
        return names[n - first] if names and rng.random() < 0.5 else str(n)

    def numbers() -> list[int]:
        return [number() for _ in range(rng.randint(1, 4))]

    def step() -> int:
        return rng.randint(1, last + 2)

    def part() -> str:
        return rng.choice([word(), f"{word()}-{word()}", f"{word()}-{word()}/{step()}", f"*/{step()}"])

    forms: list[Callable[[], object]] = [
        number,
        numbers,
        lambda: tuple(numbers()),
        lambda: set(numbers()),
        lambda: frozenset(numbers()),
        lambda: range(number(), last + 1, rng.randint(1, 7)),
        lambda: rng.choice([",", ", ", " , "]).join(f"{n:0{rng.randint(1, 2)}}" for n in numbers()),
        lambda: ",".join(part() for _ in range(rng.randint(1, 3))),
        part,
    ]
    return "*" if rng.random() < 0.4 else rng.choice(forms)()


def next_run(arguments: dict[str, object], after: datetime) -> datetime:
    entry = crontab(**arguments, nowfun=lambda: after)
    return after + entry.remaining_estimate(after)


def main() -> None:
    forms: list[dict[str, object]] = []
    while len(forms) < FORMS:
        arguments = {name: argument(*bounds) for name, bounds in FIELDS.items()}
        runs = [START]
        try:
            for _ in range(RUNS):
                runs.append(next_run(arguments, runs[-1] + timedelta(seconds=1)))
        except (ValueError, RuntimeError):  # a date that never comes
            continue
        reported = map_static_entry("entry", {"task": "app.add", "schedule": crontab(**arguments)})
        forms.append({"expression": reported.expression, "runs": [at.isoformat() for at in runs]})
    print(json.dumps(forms))


main()
