# shellcheck shell=bash
# The guide starts the server itself.

before() {
  case $1 in
    'signalbox tls') await signalbox projects list ;;
  esac
}
