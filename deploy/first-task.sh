#!/bin/sh
# From a new Debian to a first task: installs the package, starts the server, runs a task in a real Celery worker and lists it.
#   sudo sh first-task.sh signalbox_VERSION_amd64.deb
# The server stays. The worker, its agent and its files are gone at the end.
set -eu
if [ $# != 1 ] || [ ! -f "$1" ] || [ "$(id -u)" != 0 ]; then
  echo "usage: sudo sh $0 PACKAGE.deb" >&2
  exit 2
fi
export PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive
begun=$(date +%s) package=$(realpath "$1") work=$(mktemp -d) agent=example-$$ worker=
log=$work/log
cd "$work"

quietly() { "$@" >>"$log" 2>&1; }

# await COMMAND... tries it for two minutes.
await() {
  for _ in $(seq 240); do
    if "$@"; then return; fi
    sleep 0.5
  done
  return 1
}

finish() {
  status=$?
  set +e
  [ $status = 0 ] || { echo "That failed. The end of the log:" && tail -n 30 "$log"; } >&2
  [ -z "$worker" ] || { kill "$worker" && wait "$worker"; } 2>/dev/null
  [ ! -e agent.env ] || quietly signalbox agents revoke "$agent" --yes
  rm -rf "$work"
  exit $status
}
trap finish EXIT
trap 'exit 130' INT TERM

echo "Installing the package"
quietly apt-get install -y "$package"

echo "Starting the server"
if [ -d /run/systemd/system ]; then
  quietly systemctl enable --now signalbox
elif ! quietly signalbox healthcheck; then
  setsid /usr/share/signalbox/serve.sh </dev/null >>/var/log/signalbox.log 2>&1 &
  await quietly signalbox healthcheck
fi

echo "Installing Celery and its agent"
if ! quietly python3 -c 'import ensurepip'; then
  quietly apt-get update
  quietly apt-get install -y --no-install-recommends python3-venv
fi
umask 022
quietly python3 -m venv venv
quietly venv/bin/pip install --no-compile 'z4j-celery~=1.13.0' celery

echo "Running a task"
cat >hello.py <<'END'
import threading, time
import signalbox_celery  # connects the worker to Signalbox
from celery import Celery, signals

app = Celery("hello", broker="memory://localhost")  # stands in for Redis or RabbitMQ
app.conf.broker_transport_options = {"polling_interval": 0.1}
app.conf.worker_send_task_events = True

@app.task
def add(a, b):
    return a + b

def send():
    while True:
        time.sleep(1)
        add.delay(2, 3)

@signals.worker_ready.connect
def begin(**_):
    threading.Thread(target=send, daemon=True).start()
END
signalbox workers module >signalbox_celery.py
quietly signalbox agents mint "$agent" --out agent.env
install -d -m 0700 -o nobody home
chmod 711 .
chmod 600 "$log"
(
  # shellcheck source=/dev/null
  . ./agent.env
  cd home && cp ../hello.py ../signalbox_celery.py .
  HOME=$PWD exec setpriv --reuid nobody --regid nogroup --clear-groups \
    ../venv/bin/celery -A hello worker --concurrency 1 --hostname "$agent@%h"
) >>"$log" 2>&1 &
worker=$!

listed() {
  kill -0 "$worker" 2>>"$log" || exit 1
  signalbox tasks list --worker "$agent@$(uname -n)" --name hello.add --state success --limit 1 >tasks 2>>"$log" && grep -q hello.add tasks
}
await listed
cat tasks
echo "Done in $(($(date +%s) - begun)) s. To sign in: sudo signalbox console link"
