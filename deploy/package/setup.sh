#!/bin/sh
# Gives this machine what the service lacks of user, directories, configuration and master secret. It replaces nothing,
# and starts and stops nothing. Run it as root.
set -eu
umask 022
here=$(cd "$(dirname "$0")" && pwd)
data=/var/lib/signalbox config=/etc/signalbox/signalbox.toml key=/etc/signalbox/secret.key

sh "$here/user.sh"
mkdir -p /etc/signalbox
[ -e $data ] || install -d -m 0700 -o signalbox -g signalbox $data
[ -e $config ] || install -m 0640 -g signalbox "$here/signalbox.toml" $config

if [ ! -e $key ]; then
  if [ -e $data/signalbox.db ] || [ -e $data/secret.key ]; then
    # With a new secret the server would start, and refuse every agent and key.
    echo "signalbox: $data is in use, so no new master secret was made. The unit expects the present one in $key." >&2
  else
    (umask 077 && head -c 32 /dev/urandom | base64 >$key.new)
    sync $key.new
    mv $key.new $key
    sync /etc/signalbox
    echo "signalbox: made the master secret $key; once the server runs, keep it with: signalbox recovery-kit save FILE"
  fi
fi

if [ ! -d /run/systemd/system ]; then
  echo "signalbox: systemd does not run here; start the server with: $here/serve.sh"
  exit 0
fi
systemctl daemon-reload || true
if [ -f /etc/systemd/system/signalbox.service ]; then
  echo "signalbox: /etc/systemd/system/signalbox.service hides the installed unit;" \
    "see \"Replace a manual installation\" in ${here%/*}/doc/signalbox/docs/install.md" >&2
elif ! systemctl --quiet is-active signalbox; then
  echo "signalbox: start it with: systemctl enable --now signalbox"
fi
