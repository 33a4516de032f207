# shellcheck shell=bash
serve

before() {
  case $1 in
  *'register triage'*) signalbox users create ada@example.com --name Ada ;; # Ada would create her account in a browser.
  *'grants add triage --archive'*) await_output '^triage .* live ' signalbox roomagents list ;;
  esac
}

GRANT() { signalbox roomagents grants list --json | grep -oE '[0-9a-f-]{36}' | head -n 1; }
