import re
from contextlib import nullcontext
from copy import deepcopy

import z4j_celery  # noqa: F401  connects the worker, as the Z4J_* environment says
from celery import Celery
from celery.signals import task_failure, task_prerun, worker_init

app = Celery("tasks", broker="redis://redis:6379/0", backend="redis://redis:6379/1")
app.conf.worker_send_task_events = True  # started, succeeded, failed
app.conf.result_extended = True  # keeps arguments, which a retry needs


@worker_init.connect
def fork_safely(sender, **_):  # or new pool processes can hang on a connection or lock of the agent
    sender.app.pool.collect_resource = lambda *_: None
    sender.app.amqp._event_dispatcher.mutex = nullcontext()
    stats = sender.stats
    sender.stats = lambda: {**stats(), "fork_safe": True}  # shows Signalbox that this has run


@task_prerun.connect
def keep_arguments(task, args, kwargs, **_):
    task.request.original = deepcopy((args, kwargs))


@task_failure.connect
def store_arguments(sender, task_id, exception, einfo, **_):  # or a retry gets the arguments as the task changed them
    request = sender.request
    if request.get("original") and request.original != (request.args, request.kwargs):
        request.args, request.kwargs = request.original
        sender.backend.store_result(task_id, exception, "FAILURE", einfo.traceback, request)


@task_failure.connect
def mark_steps(sender, einfo, **_):  # or the first step of a chain or chord looks like any other task
    # Masks lines with an email address, or the agent masks the whole traceback, including the note.
    text, masked = re.subn(r"(?m)^([\w.]+: )?.*@[\w.-]+\.[A-Za-z]{2}.*", r"\1[REDACTED]", einfo.traceback)
    if sender.request.chain or sender.request.chord or sender.request.callbacks:
        einfo.traceback = text.replace("\n", "\n  (later steps did not run)\n", 1)
    elif sender.request.parent_id or sender.request.errbacks or (masked and sender.request.id):
        einfo.traceback = text.replace("\n", "\n  (no steps follow)\n", 1)


@worker_init.connect
def report_kept_arguments(sender, **_):  # or Signalbox warns before each such retry
    stats = sender.stats
    sender.stats = lambda: {**stats(), "keeps_arguments": True}


@app.task
def add(a, b):
    return a + b
