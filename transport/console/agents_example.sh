(
set -e; umask 077; cd "$(mktemp -d)"; mkdir example; cd example
cat > signalbox.env <<'END'
ENVIRONMENT
END
cat > shop.py <<'END'
import pathlib, threading
import re
from contextlib import nullcontext
from copy import deepcopy
import z4j_celery  # connects the worker to Signalbox
from celery import Celery, signals

# The worker's memory stands in for Redis or RabbitMQ.
app = Celery("shop", broker="memory://localhost", backend="file://results")
app.conf.broker_transport_options = {"polling_interval": 0.1}
app.conf.worker_send_task_events = True
app.conf.result_extended = True

@signals.worker_init.connect
def fork_safely(sender, **_):  # or new pool processes can hang on a connection or lock of the agent
    sender.app.pool.collect_resource = lambda *_: None
    sender.app.amqp._event_dispatcher.mutex = nullcontext()
    stats = sender.stats
    sender.stats = lambda: {**stats(), "fork_safe": True}  # shows Signalbox that this has run

@signals.task_prerun.connect
def keep_arguments(task, args, kwargs, **_):
    task.request.original = deepcopy((args, kwargs))

@signals.task_failure.connect
def store_arguments(sender, task_id, exception, einfo, **_):  # or a retry gets the arguments as the task changed them
    request = sender.request
    if request.get("original") and request.original != (request.args, request.kwargs):
        request.args, request.kwargs = request.original
        sender.backend.store_result(task_id, exception, "FAILURE", einfo.traceback, request)

@signals.task_failure.connect
def mark_steps(sender, einfo, **_):  # or the first step of a chain or chord looks like any other task
    # Masks lines with an email address, or the agent masks the whole traceback, including the note.
    text, masked = re.subn(r"(?m)^([\w.]+: )?.*@[\w.-]+\.[A-Za-z]{2}.*", r"\1[REDACTED]", einfo.traceback)
    if sender.request.chain or sender.request.chord or sender.request.callbacks:
        einfo.traceback = text.replace("\n", "\n  (later steps did not run)\n", 1)
    elif sender.request.parent_id or sender.request.errbacks or (masked and sender.request.id):
        einfo.traceback = text.replace("\n", "\n  (no steps follow)\n", 1)

@signals.worker_init.connect
def report_kept_arguments(sender, **_):  # or Signalbox warns before each such retry
    stats = sender.stats
    sender.stats = lambda: {**stats(), "keeps_arguments": True}

@app.task
def charge(order):
    tried = pathlib.Path("tried")
    if order == 1003 and not tried.exists():  # fails once, so a retry works
        tried.touch()
        raise ConnectionError("the payment gateway did not answer")
    return f"order {order} is paid"

@signals.worker_ready.connect
def place_orders(**_):
    threading.Timer(3, lambda: [charge.delay(order) for order in range(1001, 1006)]).start()
END
mkdir results
python3 -m venv .venv
.venv/bin/pip install --no-compile 'z4j-celery~=1.13.0' celery
. ./signalbox.env
.venv/bin/celery -A shop worker --concurrency 2 --loglevel INFO
)
