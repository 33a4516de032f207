#!/bin/sh
# Runs /mnt/signalbox as container platforms do, inside a throw-away root. /mnt/containers.md has the recipes.
set -eux
test -e /run/entered
cd /tmp
mkdir -m 755 image image/data image/secrets image/state image/media image/proc secrets
install /mnt/signalbox image
install -m 644 /dev/null image/token
mount -o bind,ro image image
mount -t proc proc image/proc
for volume in image/data image/state image/media secrets; do mount -t tmpfs -o mode=755 tmpfs $volume; done
mount -o bind,ro secrets image/secrets
chmod 777 image/media
mkdir secrets/..1
ln -s ..1 secrets/..data
for name in secret token password; do
  head -c 32 /dev/urandom | base64 >secrets/..1/$name
  ln -s ..data/$name secrets/$name
done

become() {
  # shellcheck disable=SC2086 # settings holds one assignment per word
  exec env -i SIGNALBOX_DATA_DIR=/data SIGNALBOX_LISTEN=0.0.0.0:7700 SIGNALBOX_VERSION=1 SIGNALBOX_SERVICE_HOST=127.0.0.1 \
    SIGNALBOX_PORT=tcp://127.0.0.1:7700 $settings /usr/sbin/chroot --userspec="$user" --groups=2000 image /signalbox "$@"
}
run() { (become "$@"); }
says() {
  text=$1 && shift
  run "$@" >said 2>&1 || true
  grep -E "$text" said || { cat said && return 1; }
}
await() (
  set +x
  process=$1 && shift
  until "$@" >awaited 2>&1; do
    kill -0 "$process" || { cat awaited ./*.log && exit 1; }
    sleep 0.1
  done
)
start() {
  become serve >server.log 2>&1 &
  server=$!
  await $server test -e image/data/addresses.json
  run healthcheck
}
# A kill leaves the socket and the write-ahead log to the next user.
stop() {
  kill -9 $server "$@"
  wait
  rm image/data/addresses.json
}
volume() {
  find image/data -mindepth 1 -delete
  chown "$1" image/data
  chmod "0$2" image/data
}
# What the kubelet does before every start.
fs_group() {
  chgrp -R 2000 image/data image/state secrets
  chmod -R ug+rw image/data image/state
  find image/data image/state -type d -exec chmod ug+x,g+s {} +
}

# Kubernetes, with a server and a daemon. The last start has another user.
settings="$(sed -nE 's/.*name: (SIGNALBOX_\w+), value: "(.*)".*/\1=\2/p' /mnt/containers.md) SIGNALBOX_ARCHIVE_TOKEN_FILE=/secrets/token"
user=1000650000:0
fs_group
install -d -m 777 image/media/films
run daemon init --config /state/d.toml --name nas --control ws://127.0.0.1:7700/daemon/v2 --token-file /secrets/token \
  --state-dir /state --content films=/media/films --listen off
for mode in 644 444 440; do
  chmod $mode secrets/..1/*
  [ $mode != 440 ] || { user=1000660000:0 && chown -R $user image/media; }
  fs_group
  start
  become daemon run --config /state/d.toml >daemon.log 2>&1 &
  daemon=$!
  await $daemon says 'nas .*\b(online|connected|ready)' daemons list
  run projects create "at-$mode"
  says at-644 projects list
  says 'ok +owner' doctor
  stop $daemon
done

# A group may hold the token and a client's password anywhere; everyone may not on a writable mount, or on the root file system.
sed -i -E '/^\[backend\]/,/^\[/ { /^(# )?(url|user|password_file) =/d
  s,^(# )?kind = .*,kind = "qbittorrent"\nurl = "http://127.0.0.1:1"\nuser = "me"\npassword_file = "/secrets/password", }' image/state/d.toml
mount -o remount,bind,rw image/secrets
run daemon check --offline --config /state/d.toml
chmod 644 secrets/..1/*
says 'others can read the token' daemon check --offline --config /state/d.toml
grep 'WRONG.*client password' said
sed -i s,/secrets/token,/token, image/state/d.toml
says 'others can read the token' daemon check --offline --config /state/d.toml

# The NAS recipe makes its secrets and CA itself: under fsGroup, in a volume of root and in one of its own.
settings=$(sed -nE 's/^ *(SIGNALBOX_SERVER_TLS\w*): /\1=/p' /mnt/containers.md) user=1026:100
for owner in 0:0 $user; do
  volume "$owner" 0755
  fs_group
  run tls init >/dev/null 2>&1
  start
  stop
  fs_group
  run config check
  start
  says 'ok +owner' doctor
  run backups create
  stop
done

# Bind mounts.
volume $user 0777
start
stop
test "$(stat -c %a image/data)" = 700
volume 0:0 0777
start
stop
grep 'can replace its files' server.log
test -z "$(find image/data -mindepth 1 -maxdepth 1 -perm /077)"
volume 0:0 1777
says "must be the owner's alone" serve
volume 0:0 0755
says 'chown -R 1026:100 /data' serve
