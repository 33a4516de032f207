#!/bin/sh
# Only a removal stops and disables: dpkg then says remove, and rpm 0. Both call this for an upgrade too.
set -eu
case ${1-} in remove | 0) ;; *) exit 0 ;; esac
[ -d /run/systemd/system ] || exit 0

# systemd may not have loaded a runner that is enabled but stopped.
runners=$(
  systemctl list-units --all --plain --no-legend --full 'signalbox-runner@*.service' | awk '{print $1}'
  find /etc/systemd/system -type l -name 'signalbox-runner@?*.service' | sed 's|.*/||'
)

# Runners go first, so that they can report their interrupted runs to the server.
for unit in $runners signalbox-daemon signalbox-litestream signalbox; do
  # A unit of the same name that runs another binary is not the package's.
  if systemctl show -p ExecStart "$unit" | grep -q 'path=/usr/bin/signalbox '; then
    systemctl --quiet disable --now "$unit" || true
  fi
done
