#!/bin/bash
# Usage: record-shared.sh BINARY DIRECTORY
# Has the binary of release 0.5.0 (commit d1d3c3f8) fill one root from two, by policies and by hand, and stores all that in DIRECTORY.
# generations/TIME has what the two had at a time.
set -euo pipefail
binary=$(realpath "$1")
out=$(realpath -m "$2")
listen=127.0.0.1:${PORT:-17761}
work=/tmp/signalbox-shared # ends up in the databases
disk=/dev/shm/signalbox-shared # on one file system the copies would be hard links
mkdir "$work" "$disk"
cd "$work"
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work" "$disk"' EXIT

sb() { "$binary" "$@"; }
shows() { sb "${@:2}" | grep -iE "$1"; }
await() {
  for _ in $(seq 200); do
    "$@" && return
    sleep 1
  done
  return 1
}
daemon() {
  sb daemon init --config "$1.toml" --name "$1" --control "ws://$listen/daemon/v2" --token-file signalbox-data/daemon.token \
    --listen off --disk "$1" --outbox "outbox=$2/out" --receive "receive=$2/in" "${@:3}"
  "$binary" daemon run --config "$1.toml" &
  running+=($!)
  await shows "$1 *online" daemons list
}
policy() { sb policies create "$@" --from nas --copies 2 --on attic --keep-free 1KiB --enable --yes; }
copied() { sb inventory tree nas "$(basename "$1")" --rescan >/dev/null && diff -r "nas/$1" "$disk/pool/$(basename "$1")"; }
generation() {
  for name in "$@"; do
    await copied "$name"
  done
  sleep 3
  local kept
  kept=generations/$(date -u +%Y-%m-%dT%H:%M:%SZ)
  mkdir -p "$kept"/{photos,scans}
  for name in "$@"; do
    cp -a "nas/$name" "$kept/$name"
  done
  sleep 2
}

mkdir -m 700 signalbox-data
(umask 077 && echo 'the-master-secret-of-the-released-fixtures' >signalbox-data/secret.key)
"$binary" serve --listen "$listen" &
running=($!)
await sb daemons list

mkdir -p nas/photos/{trip,pets,camera} nas/scans/{taxes,inbox,manual} nas/out "$disk"/{pool,out}
for name in photos/{trip/{rome,oslo,bern,riga},pets/{cat,dog,owl,eel},camera/{1,2}}.jpg scans/{taxes/{2024,2025,2026,notes},inbox/bill,manual/{a,b,c,d}}.txt; do
  echo "the first version of $name" >"nas/$name"
  sleep 0.02
done
daemon nas nas --content photos=nas/photos --content scans=nas/scans --shared "outbox=$disk/out"
daemon attic "$disk" --content "pool=$disk/pool" --shared outbox=nas/out
sb routes create nas-to-attic --from nas --to attic
await sb inventory tree nas manual --rescan
sb jobs transfer nas manual attic --keep-free 1KiB --yes --watch
policy photos --path photos --refresh
policy taxes --path scans/taxes --refresh
policy inbox --path scans/inbox
await copied scans/inbox
generation photos/{trip,pets,camera} scans/taxes

echo 'a second version' | tee -a nas/photos/trip/rome.jpg nas/scans/{taxes/2026,manual/a}.txt
rm nas/photos/pets/eel.jpg
generation photos/{trip,pets,camera} scans/taxes
sb inventory tree nas manual --rescan
await sb jobs refresh nas manual attic --keep-free 1KiB --yes --watch

# The eviction waits in its retention, and the restore leaves a version at the source.
sb jobs evict nas camera --retention 2000h --yes
await test ! -e nas/photos/camera/1.jpg
sb versions restore nas:scans/taxes/2026.txt --as-of "$(basename "$(printf '%s\n' generations/* | head -1)")" --yes --watch
sleep 10
generation photos/{trip,pets} scans/taxes

kill "${running[@]}"
wait "${running[@]}"
for db in signalbox-data/signalbox.db {nas,attic}-state/daemon.db; do
  python3 -c 'import sqlite3, sys; sqlite3.connect(sys.argv[1]).execute("VACUUM")' "$db"
done
tar --format=posix --xattrs --exclude='*.log' --exclude='*reserve' -czf "$out/shared.tar.gz" \
  -C / "${work#/}"/{nas,{nas,attic}{.toml,-state},generations,signalbox-data/{signalbox.db,daemon.token,rooms.stamp}} "${disk#/}"
