#!/bin/sh
# Not even a purge deletes the database or the master secret: each is void without the other, and backups need the secret.
set -eu
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
[ "${1-}" = purge ] || exit 0

for kept in /var/lib/signalbox /etc/signalbox/secret.key /var/lib/signalbox-daemon; do
  [ ! -e $kept ] || echo "signalbox: kept $kept; remove it by hand when you no longer need it"
done
