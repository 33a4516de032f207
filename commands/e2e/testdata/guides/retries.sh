# shellcheck shell=bash
serve
celery_worker
signalbox tasks run tasks.fail --args '["order-4711"]'
await_output 'tasks.fail' signalbox tasks list --state failure

two_failures() { [ "$(signalbox tasks list --state failure | grep -c tasks.fail)" -ge 2 ]; }

before() {
  case $1 in
  # The single retry fails too, which leaves a task for the bulk retry.
  *'bulk-retries start --name'*) await two_failures ;;
  *'queues purge'*) for _ in 1 2; do signalbox tasks run tasks.add --args '[1, 2]' --queue mail; done ;;
  esac
}
