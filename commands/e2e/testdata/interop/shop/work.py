"""What the task of every engine does. Its key says how it behaves, and each run is noted in INTEROP_RAN."""

import json
import os
import time
from pathlib import Path

REDIS = os.environ["INTEROP_REDIS"]
RAN = Path(os.environ["INTEROP_RAN"])


class Again(Exception):
    """Asks the engine for a retry."""


def work(key: str) -> None:
    with RAN.open("a") as ran:
        ran.write(json.dumps({"id": key, "name": os.environ["NAME"]}) + "\n")
    while key.startswith("endless"):
        time.sleep(1)
    if key.startswith("bad"):
        raise ValueError(key)
    if key.startswith("flaky") and RAN.read_text().count(json.dumps(key)) < 3:
        raise Again(key)
