# shellcheck shell=bash
serve

before() {
  case $1 in
  *'grants add triage --archive'*) await_output '^triage .* live ' signalbox roomagents list ;;
  esac
}

GRANT() { signalbox roomagents grants list --json | grep -oE '[0-9a-f-]{36}' | head -n 1; }
