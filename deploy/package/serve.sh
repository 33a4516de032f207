#!/bin/sh
# Runs the server in the foreground with the unit's user, directory and secret, where there is no systemd. Run it as root.
set -eu
signalbox=$(cd "$(dirname "$0")/../../bin" && pwd)/signalbox

# Only root may read the file.
SIGNALBOX_SECRET=$(cat /etc/signalbox/secret.key)
export SIGNALBOX_SECRET SIGNALBOX_DATA_DIR=/var/lib/signalbox
cd "$SIGNALBOX_DATA_DIR"
umask 077

set -- "$signalbox" serve --config /etc/signalbox/signalbox.toml "$@"
# Either way the server takes this process's place, and gets its signals. BusyBox's setpriv cannot change the user.
if setpriv --help 2>&1 | grep -q -e --reuid; then
  exec setpriv --reuid signalbox --regid signalbox --init-groups --no-new-privs "$@"
fi
exec su -s /bin/sh -c 'exec "$0" "$@"' -- signalbox "$@"
