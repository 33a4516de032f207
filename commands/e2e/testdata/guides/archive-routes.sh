# shellcheck shell=bash
# shellcheck source=/dev/null
. "$GUIDES/daemons.sh"

serve
two_daemons
