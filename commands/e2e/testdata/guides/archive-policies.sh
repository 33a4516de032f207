# shellcheck shell=bash
# shellcheck source=/dev/null
. "$GUIDES/daemons.sh"

serve
two_daemons
signalbox routes create box-to-nas --from box --to nas
