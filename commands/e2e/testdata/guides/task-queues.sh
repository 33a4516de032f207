# shellcheck shell=bash
redis
grep -v signalbox_celery "$GUIDES/tasks.py" >tasks.py # the reader's application has no agent
celery -A tasks worker -n web@vm --concurrency 1 --without-mingle --loglevel INFO >"$TMPDIR/worker.log" 2>&1 &
await_output 'web@vm ready' cat "$TMPDIR/worker.log"

before() {
  case $1 in
  *'brokers set'*) await signalbox projects list ;;
  'signalbox workers') await_output 'web@vm.* online' signalbox workers ;;
  *'tasks list'*) celery -A tasks call tasks.add --args '[2, 3]' ;;
  esac
}
