"""Sends tasks and reads Celery's result backend for the interop tests: one JSON request a line, one JSON answer a line."""

import json
import os
import sys

from celery import Celery

# Not the worker's application: importing the agent takes longer than all that most drivers do.
app = Celery("driver", broker=os.environ["INTEROP_REDIS"], backend=os.environ["INTEROP_REDIS"])
app.conf.task_default_queue = "interop"


def send(request):
    for task in request["tasks"]:
        options = {"task_id": task["id"], "queue": task.get("queue"), "countdown": task.get("countdown")}
        options |= task.get("options", {})
        app.send_task(task["name"], args=task["args"], **options)
    return {}


def results(request):
    found = {}
    for task_id in request["ids"]:
        meta = app.backend.get_task_meta(task_id, cache=False)
        value = meta["result"]
        found[task_id] = {
            "state": meta["status"],
            "value": value if isinstance(value, (int, float, str, type(None))) else repr(value),
        }
    return {"results": found}


def runs(request):
    return {"runs": {key.decode(): int(n) for key, n in app.backend.client.hgetall("runs").items()}}


def registered(request):
    return app.control.inspect(timeout=5, limit=request["workers"]).registered("rate_limit") or {}


def worker(request):
    name = request["name"]
    inspect = app.control.inspect([name], timeout=5)
    pool = (inspect.stats() or {}).get(name, {}).get("pool", {})
    queues = (inspect.active_queues() or {}).get(name, [])
    return {"processes": pool.get("processes"), "queues": [queue["name"] for queue in queues]}


def expire_reports(request):
    app.control.broadcast("expire_report")
    return {}


def release(request):
    app.backend.client.rpush(f"release:{request['id']}", 1)
    return {}


OPERATIONS = {op.__name__: op for op in (send, results, runs, registered, worker, expire_reports, release)}

for line in sys.stdin:
    request = json.loads(line)
    answer = OPERATIONS[request["op"]](request)
    print(json.dumps(answer), flush=True)
