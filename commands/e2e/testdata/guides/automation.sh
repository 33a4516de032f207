# shellcheck shell=bash
serve
signalbox notifications channels create ops --kind webhook --url http://127.0.0.1:7790/
celery_worker

# Only a stopped rule can be reset, so trip its circuit breaker.
before() {
  if [[ $1 == *'rules reset'* ]]; then
    signalbox rules update smtp --task tasks.fail --exception '*' --times 1 --backoff 1s --stop-after 1
    celery -A tasks call tasks.fail
    await_output automation_stopped signalbox status --json
  fi
}
