# shellcheck shell=bash
# shellcheck source=/dev/null
. "$GUIDES/daemons.sh"

serve
two_daemons
signalbox routes create box-to-nas --from box --to nas

before() {
  case $1 in
  *'> names.txt'*)
    # The policy has evicted what box had, so the batch needs content of its own.
    mkdir box/spring box/autumn
    echo tulips >box/spring/notes.txt
    echo apples >box/autumn/notes.txt
    await_listed box spring autumn
    ;;
  esac
}
