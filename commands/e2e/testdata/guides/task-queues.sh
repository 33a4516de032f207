# shellcheck shell=bash
redis

before() {
  case $1 in
  *'agents create'*) await signalbox projects list ;;
  *'tasks run'*) await_output 'web-1.* online' signalbox agents list ;;
  *'tasks retry'*)
    stop 'tasks worker'
    await_output 'web-1.* offline' signalbox agents list
    ;;
  esac
}
