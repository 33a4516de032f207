#!/bin/bash
# Usage: record.sh BINARY DIRECTORY
# Has the binary of release 0.5.0 (commit d1d3c3f8) back a directory up to two disks, and stores all that in DIRECTORY.
# restores/DISK/TIME is what that binary restored from a disk as of a time.
set -euo pipefail
binary=$(realpath "$1")
out=$(realpath -m "$2")
work=/tmp/signalbox-migration # ends up in the databases
disks=/dev/shm/signalbox-migration # a backup needs another file system
mkdir "$work" "$disks" "$disks"/{fixed,usb}
cd "$work"
stop_daemons() {
  for socket in signalbox-daemon/*/daemon-state/daemon.sock; do
    curl -s --unix-socket "$socket" -X POST http://daemon/stop || true # it answers by ending
  done
}
trap 'stop_daemons; kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work" "$disks"' EXIT

sb() { "$binary" "$@"; }
shows() { sb "${@:2}" | grep -iE "$1"; }
await() {
  for _ in $(seq 300); do
    "$@" && return
    sleep 1
  done
  return 1
}
serve() {
  "$binary" serve --listen "127.0.0.1:${PORT:-17751}" &
  server=$!
  await sb daemons list
}
# keep_versions changes the database, because the command line takes no less than a day.
keep_versions() {
  kill "$server"
  wait "$server"
  python3 -c '
import sqlite3, sys
with sqlite3.connect("signalbox-data/signalbox.db") as db:
    db.execute("UPDATE archive_policies SET rule = json_set(rule, ?, ?)", ("$.keep_versions", int(sys.argv[1]) * 10**9))' "$1"
  serve
}
# Without a PATH it finds no systemd, and starts the daemons itself.
add() { HOME=$work PATH='' "$binary" folders add Documents --to "$disks/$1" --machine desk --separate-disks --max-away 30d --yes; }
# copied passes over what only the copy has, since it keeps deleted, emptied and evicted folders.
copied() {
  sb folders list --rescan
  local copy=$disks/$1/desk/Documents
  [ -z "$(rsync -anci --exclude .archive-control Documents/ "$copy/" | grep -v '^\.d' || true)" ] &&
    shows "$1.*safe as of" folders list
}
moment() {
  sleep 3
  moments+=("$(date -u +%Y-%m-%dT%H:%M:%SZ)")
  sleep 2
}
absences() { [ "$(grep -o '"since"' "$disks/fixed/desk/Documents/.archive-control/origins.json" | wc -l)" -ge "$1" ]; }
restore() {
  mkdir -p "restores/$1"
  sb versions restore "$work/Documents" --as-of "$2" --from "$disks/$1" --beside --yes --watch || [ "$2" = "${moments[0]}" ] # cv.txt has expired
  mv Documents/restored-* "restores/$1/$2"
}

mkdir -m 700 signalbox-data
(umask 077 && echo 'the-master-secret-of-the-released-fixtures' >signalbox-data/secret.key)
serve

mkdir -p Documents/{letters,notes/old,trips/2026,drafts,inbox/scans,videos,photos,album,ledger}
for name in cv.txt todo.txt letters/{ann,ben,cem,dora,emil,'Grüße 🚂'}.txt notes/{a,b,c,d,old/e}.txt trips/{rome,2026/oslo}.txt \
  drafts/idea.txt inbox/{bill,scans/form}.txt videos/{sea,snow}.txt photos/{cat,dog}.txt album/cover.txt ledger/{01..12}.txt $'notes/caf\xe9'; do
  echo "the first version of $name" >"Documents/$name"
  sleep 0.02 # that release holds a move if another file has had the same size and time
done
ln Documents/photos/cat.txt Documents/photos/kitten.txt
ln Documents/photos/cat.txt Documents/album/cat.txt
ln Documents/notes/c.txt Documents/notes/c-too.txt
ln -s a.txt Documents/notes/latest
ln -s notes Documents/shortcut
add fixed
await copied fixed
moment

# Two of these three versions expire. The last one of a deleted file stays.
echo 'a second version' | tee -a Documents/{cv.txt,letters/ann.txt}
rm Documents/letters/ben.txt
await copied fixed
moment
keep_versions 1
expired() { [ -z "$(find "$disks/fixed/desk/Documents/.archive-control/trash" -name cv.txt -o -name ann.txt)" ]; }
await expired
keep_versions 0

add usb
await copied usb
moment
echo 'a third version' | tee -a Documents/{cv.txt,letters/ann.txt,trips/rome.txt}
chmod 600 Documents/notes/b.txt
ln -sf b.txt Documents/notes/latest
await copied fixed
await copied usb
moment
for at in "${moments[@]:2}"; do
  restore usb "$at"
done
mv "$disks"/{usb,drawer}

mv Documents/{trips,journeys}
mv Documents/letters/{cem,can}.txt
rm -r Documents/notes/old Documents/album/cat.txt
mkdir Documents/notes/new
echo 'a loose file' >Documents/new.txt
await copied fixed
moment

rm -r Documents/{drafts,todo.txt,inbox/bill.txt,inbox/scans/form.txt}
echo 'a second version' >>Documents/journeys/2026/oslo.txt
await copied fixed
await absences 3
moment

sb jobs evict "$(shows 'transfer +videos.*fixed' jobs list --limit 200 | cut -d' ' -f1)" --retention 0s --yes --watch
await absences 4
moment

for file in Documents/ledger/*; do
  head -c 200 /dev/urandom >"$file"
done
held() { sb folders list --rescan && grep -q held_since "$disks/fixed/desk/Documents/.archive-control/origins.json"; }
await held
moment

# A restore changes the time of the directory, so the disk is kept as it was before.
mkdir disks
cp -a "$disks/fixed/desk/Documents" disks/fixed
cp -a "$disks/drawer/desk/Documents" disks/usb
for at in "${moments[@]}"; do
  restore fixed "$at"
done
stop_daemons
kill "$server"
wait "$server"
python3 -c 'import sqlite3; sqlite3.connect("signalbox-data/signalbox.db").execute("VACUUM")'
gzip -9n <signalbox-data/signalbox.db >"$out/server.db.gz"
tar --format=posix --xattrs --exclude=Documents/.archive-control -czf "$out/backup.tar.gz" Documents disks restores signalbox-data/rooms.stamp
