# shellcheck shell=sh
# How postinst.sh and prerm.sh reach services. pack.sh puts this file in place of the line that includes it.
# `daemon join` and `folders add` install a daemon in the systemd of the user who ran them: $owner says whose is meant.
owner=root

# owners are root and the users whose systemd runs.
owners() {
  echo root
  for uid in $(systemctl list-units --plain --no-legend --state=active 'user@*.service' | sed 's/^user@//; s/\..*//'); do
    [ "$uid" = 0 ] || id -nu "$uid" || true
  done
}

as_owner() (
  [ "$owner" != root ] || exec "$@"
  cd / && runuser -u "$owner" -- env -u DBUS_SESSION_BUS_ADDRESS XDG_RUNTIME_DIR="/run/user/$(id -u "$owner")" "$@"
)

# manager is systemctl for the owner's services.
manager() {
  if [ "$owner" = root ]; then systemctl "$@"; else as_owner systemctl --user "$@"; fi
}

loaded() { manager list-units --all --plain --no-legend --full "$1" | awk '{print $1}'; }

# A unit of the same name that runs another binary is not the package's.
is_ours() { manager show -p ExecStart "$1" | grep -q 'path=/usr/bin/signalbox '; }

# as_whom and scope complete a command that a message suggests.
as_whom() { [ "$owner" = root ] || echo ", as $owner"; }
scope() { [ "$owner" = root ] || echo " --user"; }
