# shellcheck shell=bash
# shellcheck source=/dev/null
. "$GUIDES/daemons.sh"

BOX_LINK() { invitation box; }
NAS_LINK() { invitation nas; }

before() {
  case $1 in
  *'daemon run --config box.toml'*) shorten_quiet_time box.toml nas.toml ;;
  *'jobs transfer nas garden'*)
    await_output 'evict +garden .* completed' signalbox jobs list
    await_listed nas garden
    ;;
  esac
}
