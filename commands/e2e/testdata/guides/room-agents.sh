# shellcheck shell=bash
serve
signalbox rooms create plaza

before() {
  case $1 in
  *'rooms tail'*) await_output 'is attached|is green' signalbox rooms tail plaza --last 1 --follow=false ;;
  esac
}
