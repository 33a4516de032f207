# shellcheck shell=bash
serve
signalbox agents create web-1 --out web-1.env

before() {
  case $1 in
    'mv signalbox-data/secret.key'*) stop_server ;;
    'signalbox secret check') await signalbox projects list ;;
  esac
}
