(
set -e; umask 077; cd "$(mktemp -d)"; mkdir example; cd example
cat > signalbox.env <<'END'
ENVIRONMENT
END
cat > shop.py <<'END'
import pathlib, threading
import z4j_celery  # connects the worker to Signalbox
from celery import Celery, signals

# The worker's memory stands in for Redis or RabbitMQ.
app = Celery("shop", broker="memory://localhost", backend="file://results")
app.conf.broker_transport_options = {"polling_interval": 0.1}
app.conf.worker_send_task_events = True
app.conf.result_extended = True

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
