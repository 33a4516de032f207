"""The task that the interop tests give to every engine but Celery."""

import json
import os
import time
from pathlib import Path

RAN = Path(os.environ["INTEROP_RAN"])


def work(key):
    """Notes the key in INTEROP_RAN, and waits for as long as a file of that name lies beside it."""
    with RAN.open("a") as ran:
        ran.write(json.dumps({"id": key}) + "\n")
    while RAN.with_name(key).exists():
        time.sleep(0.1)
    if key.startswith("bad"):
        raise ValueError(key)
