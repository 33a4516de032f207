# shellcheck shell=bash
serve
signalbox agents create web-1 --out web-1.env

before() {
  if [[ $1 == 'signalbox secret check'* && ! -e lost.key ]]; then
    stop_server
    cp signalbox-data/secret.key lost.key
    head -c 32 /dev/urandom | base64 >signalbox-data/secret.key
    serve
  fi
}
