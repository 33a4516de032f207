# shellcheck shell=bash
# What the setup scripts of all guides can use. The test limits how long each command may wait.

before() { :; }

await() {
  until "$@" >/dev/null 2>&1; do sleep 0.1; done
}

# await_output PATTERN COMMAND... waits for a line that matches the extended regular expression.
await_output() {
  until "${@:2}" 2>&1 | grep -qE -- "$1"; do sleep 0.1; done
}

# shellcheck disable=SC2120 # the flags are optional
serve() {
  signalbox serve "$@" >>"$TMPDIR/server.log" 2>&1 &
  local pid=$!
  until signalbox projects list >/dev/null 2>&1; do
    kill -0 $pid || { cat "$TMPDIR/server.log"; return 1; }
    sleep 0.1
  done
}

# stop TEXT ends the background jobs whose command line has that text, as Ctrl-C in their terminal would.
stop() {
  local pid
  for pid in $(jobs -rp); do
    if tr '\0' ' ' <"/proc/$pid/cmdline" | grep -qF -- "$1"; then
      kill "$pid"
      wait "$pid" || true
    fi
  done
}

stop_server() { stop 'signalbox serve'; }

redis() {
  redis-server --bind 127.0.0.1 --port 6379 --save '' >"$TMPDIR/redis.log" &
  await_output 'Ready to accept' cat "$TMPDIR/redis.log"
}

# celery_worker needs a running server.
celery_worker() {
  redis
  cp "$GUIDES/tasks.py" .
  signalbox workers module >signalbox_celery.py
  signalbox agents create web-1 --out web-1.env || return
  # shellcheck source=/dev/null
  (. ./web-1.env && exec celery -A tasks worker -n web@vm --concurrency 1 --without-mingle --loglevel INFO) >"$TMPDIR/worker.log" 2>&1 &
  await_output 'web@vm ready' cat "$TMPDIR/worker.log"
  await_output 'web-1.* online' signalbox agents list
}
