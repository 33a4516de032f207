# shellcheck shell=bash
serve

before() {
  case $1 in
  *"say plaza '@build-bot"*) await_output '^build-bot .* live ' signalbox roomagents list ;;
  *'tail plaza --last'*) await_output 'is green' signalbox rooms tail plaza --last 1 --follow=false ;;
  *'role mia@example.com user') # Mia would accept her invitation in a browser.
    signalbox users create mia@example.com --name Mia && signalbox users role mia@example.com guest ;;
  esac
}
