#!/bin/sh
# Only a removal stops and disables: dpkg then says remove, and rpm 0. Both call this for an upgrade too.
set -eu
case ${1-} in remove | 0) ;; *) exit 0 ;; esac
[ -d /run/systemd/system ] || exit 0
. ./units.sh

# systemd may not have loaded a runner that is enabled but stopped.
runners=$(
  loaded 'signalbox-runner@*.service'
  find /etc/systemd/system -type l -name 'signalbox-runner@?*.service' | sed 's|.*/||'
)

# Runners go first, so that they can report their interrupted runs to the server.
for unit in $runners signalbox-daemon signalbox-litestream signalbox; do
  if is_ours "$unit"; then
    manager --quiet disable --now "$unit" || true
  fi
done

# Without the binary, these would fail every five seconds from the next boot on.
for owner in $(owners); do
  for unit in $(manager list-unit-files --no-legend --full 'signalbox-daemon-*.service' | awk '{print $1}'); do
    is_ours "$unit" || continue
    file=$(readlink -f "$(manager show --value -p FragmentPath "$unit")") || file=$unit
    manager stop "$unit" || true
    if manager --quiet disable "$unit"; then
      echo "signalbox: turned off $unit; to turn it on after a new installation$(as_whom): systemctl$(scope) enable --now '$file'"
    fi
  done
done
