#!/bin/sh
# After a first install or an upgrade. Nothing is enabled or started; what runs is restarted if its configuration still fits.
set -eu
case ${1-} in abort-*) exit 0 ;; esac

sh /usr/share/signalbox/setup.sh
[ -d /run/systemd/system ] || exit 0
. ./units.sh

# The unit and its drop-ins set keys too, so the check gets the variables of the running server.
check_server() (
  variables=$(tr '\0' '\n' <"/proc/$(systemctl show --value -p MainPID signalbox)/environ" | grep -E '^(SIGNALBOX|Z4J)_\w+=') || return
  while IFS= read -r variable; do export "${variable?}"; done <<END
$variables
END
  cd /var/lib/signalbox && /usr/bin/signalbox config check --config /etc/signalbox/signalbox.toml
)

check_daemon() (
  cd /var/lib/signalbox-daemon && runuser -u "$(systemctl show --value -p User signalbox-daemon)" -- \
    /usr/bin/signalbox daemon check --offline --config /etc/signalbox/daemon.toml
)

# check_joined UNIT asks only whether the configuration can be read (exit code 2 if not): `daemon check` fails while a disk is unplugged.
check_joined() {
  config=$(tr '\0' '\n' <"/proc/$(manager show --value -p MainPID "$1")/cmdline" | tail -n 1)
  as_owner /usr/bin/signalbox daemon status --config "$config" || [ $? != 2 ]
}

# restart UNIT CHECK never fails: the package is installed whatever becomes of the service.
restart() {
  manager --quiet is-active "$1" || return 0
  is_ours "$1" || return 0
  if ! found=$($2 "$1" 2>&1); then
    printf '%s\n' "$found" "signalbox: the old process of $1 goes on. Correct the above, then$(as_whom): systemctl$(scope) restart $1" >&2
  elif manager restart "$1"; then
    echo "signalbox: restarted $1"
  else
    echo "signalbox: $1 did not start again; see$(as_whom): journalctl$(scope) -u $1" >&2
  fi
}

restart signalbox check_server
restart signalbox-daemon check_daemon
# After the server, so that they can report the runs that the restart interrupts.
for unit in $(loaded 'signalbox-runner@*.service'); do
  restart "$unit" true
done
for owner in $(owners); do
  for unit in $(loaded 'signalbox-daemon-*.service'); do
    restart "$unit" check_joined
  done
done
