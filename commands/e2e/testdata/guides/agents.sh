# shellcheck shell=bash
serve
redis

WORKER() { echo "web@$HOSTNAME"; }

before() {
  case $1 in
  *'tasks run'*) await_output 'web-1.* online' signalbox agents list ;;
  *'tasks retry'*)
    stop 'tasks worker'
    await_output 'web-1.* offline' signalbox agents list
    ;;
  *'commands watch'*) celery -A tasks worker -n web@%h --loglevel INFO >"$TMPDIR/worker.log" 2>&1 & ;;
  esac
}
