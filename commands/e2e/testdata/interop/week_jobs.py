"""The log of the application in week.py, and its RQ job. A module of its own, because RQ imports it anew for each job."""

import json
import os

from rq import get_current_job


def log(event: str, task_id: str, **fields: object) -> None:
    """Appends one line with one write, so that the lines of several processes never mix."""
    line = json.dumps({"event": event, "id": task_id, "worker": os.environ.get("WEEK_WORKER"), **fields}) + "\n"
    with open(os.environ["INTEROP_RAN"], "ab", buffering=0) as file:
        file.write(line.encode())


def thumbnail(width: int) -> None:
    job = get_current_job()
    assert job is not None
    log("started", job.id, engine="rq", name=job.func_name, queue=job.origin)
    if width <= 0:
        log("failure", job.id, exception="ValueError")
        raise ValueError(f"width {width}")
    log("success", job.id)
