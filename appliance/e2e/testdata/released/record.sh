#!/bin/bash
# Usage: record.sh BINARY DIRECTORY
# Has a released binary fill the databases of a server and its daemons and back up a folder, and stores all that in DIRECTORY. See README.md.
set -euo pipefail
binary=$(realpath "$1")
out=$(realpath -m "$2")
listen=127.0.0.1:${PORT:-17741}
chat_port=${CHAT_PORT:-17742}
top=$(git -C "$(dirname "$0")" rev-parse --show-toplevel)
work=/tmp/signalbox-example # ends up in the databases
disk=/dev/shm/signalbox-example # a backup needs another file system
mkdir "$work" "$disk"
cd "$work"
stop_folder_daemons() {
  for socket in signalbox-daemon/*/daemon-state/daemon.sock; do
    curl -s --unix-socket "$socket" -X POST http://daemon/stop || true # it answers by ending
  done
}
trap 'stop_folder_daemons; kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work" "$disk"' EXIT

sb() { "$binary" "$@"; }
shows() { sb "${@:2}" | grep -iE "$1"; }
kept() { sb "$@" || [ $? = 8 ]; } # 8: stored for an agent that is away
await() {
  for _ in $(seq 600); do
    "$@" && return
    sleep 1
  done
  return 1
}

mkdir -m 700 signalbox-data
(umask 077 && echo 'the-master-secret-of-the-released-fixtures' >signalbox-data/secret.key)
"$binary" serve --listen "$listen" &
server=$!
await test -e signalbox-data/addresses.json

# Notifications. The webhook is a path that the server itself refuses.
sb notifications channels create ops --kind webhook --url "http://$listen/hook"
sb notifications channels create mail --kind email --host mail.invalid --from bot@example.com --to ops@example.com
sb notifications rules create failures --trigger task_failed --pattern 'tasks.*' --channel ops

# Task queues, with a real worker.
cat >tasks.py <<PYTHON
import z4j_celery
from celery import Celery

app = Celery("tasks", broker="redis+socket://$work/redis.sock", backend="redis+socket://$work/redis.sock")
app.conf.update(worker_send_task_events=True, result_extended=True)

@app.task
def add(a, b):
    return a + b

@app.task
def connect():
    raise ConnectionError("no route to postgres://app:example-password@db/shop")
PYTHON
"${PYTHON:-python3}" -m venv venv
venv/bin/pip install --quiet --no-compile 'z4j-celery==1.13.*' 'celery[redis]' packaging
redis-server --port 0 --unixsocket "$work/redis.sock" --save '' &
await test -e redis.sock
sb agents mint web-1 --out web-1.env
(. ./web-1.env && HOME=$work exec venv/bin/celery -A tasks worker -n web@example --concurrency 1) &
worker=$!
await shows online agents list
venv/bin/python -c '
from tasks import add
add.apply_async((2, 3), task_id="plain")
add.apply_async(("Grüße ", "🚂"), task_id="urgent", priority=9)
add.apply_async((1, "x"), task_id="broken")'
await shows failure tasks list
sb commands issue retry-task --agent web-1 --engine celery --task-id plain
await shows completed commands list
sb bulk-retries start --engine celery --yes
sb schedules create nightly --engine celery --task tasks.add --cron '30 1 * * *' --timezone Europe/Berlin --args '[4,5]'
sb schedules create launch --engine celery --task tasks.add --at 2999-06-01T08:00:00Z --disabled
sb schedules trigger nightly

# Rooms.
sb people create ben@example.com --name Ben
sb roomagents register build-bot --open --out build-bot.env
sb roomagents keys mint ci --out ci.key
sb rooms create plaza --agent build-bot --person ben@example.com --instructions 'Be brief.'
sb rooms create annex
sb rooms links add plaza annex --label 'next door'
sb rooms roles define plaza reviewer --instructions 'Review each change.' --exclusive
sb rooms say plaza '@build-bot status?' --request-id r-1
sb rooms say plaza 'Grüße 🚂' --as ben@example.com

# Archive: a completed transfer, and an eviction that waits in its retention.
mkdir -p nas/media/holiday attic/media
seq 1000 >nas/media/holiday/numbers.txt
echo 'two weeks at the sea' >nas/media/holiday/notes.txt
daemons=()
daemon() {
  sb daemon init --config "$1.toml" --name "$1" --control "ws://$listen/daemon/v2" --token-file signalbox-data/daemon.token \
    --content "media=$1/media" "${@:2}"
  "$binary" daemon run --config "$1.toml" &
  daemons+=($!)
  await shows "$1 *online" daemons list
}
daemon nas --role source --outbox outbox=nas/out
daemon attic --role target --receive receive=attic/in --shared outbox=nas/out
sb routes create nas-to-attic --from nas --to attic
await sb inventory tree nas holiday --rescan
sb jobs transfer nas holiday attic --keep-free 1KiB --yes --watch
await sb jobs evict nas holiday --allow-library-links --retention 168h --yes
await shows "waiting|purge" jobs list --open

# What acts later and who may sign in, partly set up with an API key.
sb apikeys create deploy --role admin >deploy.key
as_key() { sb --server "http://$listen" --api-key-file deploy.key "$@"; }
as_key schedules create weekly --engine celery --task tasks.add --cron '0 4 * * 0' --args '[6,7]'
as_key rules create retry-adds --trigger task_failed --task 'tasks.*' --action retry --times 1 --backoff 1s
venv/bin/python -c 'from tasks import add; add.apply_async((2, "y"), task_id="ruled")'
await shows 'already' rules runs
sb members set ben@example.com operator
sb invitations create mia@example.com --room plaza
sb people reset ben@example.com
for name in letters slides; do
  mkdir "nas/media/$name"
  seq 500 | sed "s/^/$name /" >"nas/media/$name/all.txt"
done
await sb inventory tree nas slides --rescan
sb batches transfer nas attic --path media/letters --keep-free 1KiB --yes --watch
as_key policies create slides --from nas --path media/slides --copies 2 --on attic --keep-free 1KiB
as_key policies enable slides --yes
await shows 'attic' copies list slides
await sb copies scrub slides --watch

# What 0.3.0 added: lost tasks, brokers, runs, grants, edits, refreshes and packed events.
sb rules create retry-lost --trigger task_lost --task 'tasks.*' --action retry
sb brokers set --url "redis+socket://$work/redis.sock"
sb apikeys create wall --role viewer >wall.key
venv/bin/python -c 'from tasks import connect; connect.apply_async(task_id="leaky")'
await shows ConnectionError failures list
sb roomagents register triage --model always_on --open --out triage.env
sb rooms create ops --agent triage
sb roomagents grants add triage --project default --room ops
"$binary" roomagents run --env-file triage.env --trusted -- echo 'All green.' &
runner=$!
await shows triage connections list
sb rooms say ops '@triage status?'
await shows 'All green' rooms tail ops --last 3 --follow=false
sb rooms edit-message ops:1 '@triage status of main?'
kill "$runner"
as_key policies update slides --refresh --enable --yes
echo 'one more' >>nas/media/slides/all.txt
refreshed() { sb inventory tree nas slides --rescan && cmp {nas,attic}/media/slides/all.txt; }
await refreshed
await shows 'completed.*refresh|refresh.*completed' jobs list
venv/bin/python -c 'from tasks import add; [add.delay(n, 1) for n in range(400)]'

# What 0.4.0 added: conditions, Celery's events, ignore patterns, versions, evicted files and bridges.
sb notifications rules create attention --trigger needs_attention --channel ops
sb projects create staging
sb brokers set --project staging --events --url "redis+socket://$work/redis.sock"
heard() { venv/bin/python -c 'from tasks import add; add.delay(1, 1)' && shows success tasks list --project staging; }
await heard
mkdir nas/media/{code,camera}
echo 'first draft' | tee nas/media/code/{a.txt,b.tmp}
echo 'a picture' >nas/media/camera/1.jpg
printf '*.tmp\nIcon\r\r\n' >ignore
await sb inventory tree nas code --rescan
sb policies create code --from nas --path media/code --copies 2 --on attic --keep-free 1KiB --refresh --keep-versions 90d \
  --ignore-file ignore --enable --yes
sb policies create camera --from nas --path media/camera --copies 1 --on attic --keep-free 1KiB --evict --enable --yes
await test -e attic/media/code/a.txt
echo 'the second draft' >nas/media/code/a.txt
versioned() { sb inventory tree nas code --rescan && cmp {nas,attic}/media/code/a.txt; }
await versioned
await test ! -e nas/media/camera/1.jpg

"${PYTHON:-python3}" -m venv synapse
synapse/bin/pip install --quiet --no-compile -r "$top/transport/chat/matrix/matrixtest/requirements.txt"
cat >synapse.yaml <<YAML
server_name: chat.test
report_stats: false
listeners: [{port: $chat_port, bind_addresses: [127.0.0.1], type: http, resources: [{names: [client]}]}]
federation_domain_whitelist: []
send_federation: false
trusted_key_servers: []
database: {name: sqlite3, args: {database: synapse.db}}
signing_key: ed25519 test AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA
macaroon_secret_key: test
enable_registration: true
enable_registration_without_verification: true
YAML
synapse/bin/python -m synapse.app.homeserver --config-path synapse.yaml &>synapse.log &
matrix() { curl -fsS "http://127.0.0.1:$chat_port/_matrix/client/$1" "${@:2}"; }
field() { python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$1"; }
register() { matrix v3/register -d '{"username": "'"$1"'", "password": "example", "auth": {"type": "m.login.dummy"}}' | field access_token; }
await matrix versions
(umask 077 && register signalbox >bridge.token)
ann="Authorization: Bearer $(register ann)"
channel=$(matrix v3/createRoom -H "$ann" -d '{"name": "plaza", "invite": ["@signalbox:chat.test"]}' | field room_id)
sb bridges create team --kind matrix --url "http://127.0.0.1:$chat_port" --token-file bridge.token --room plaza --channel "$channel" --yes
sb bridges allow team build-bot
matrix "v3/rooms/$channel/send/m.room.message/1" -X PUT -H "$ann" -d '{"msgtype": "m.text", "body": "@build-bot hello from Matrix"}'
await shows 'hello from Matrix' rooms tail plaza --last 3 --follow=false
sb bridges disable team
sb rooms say plaza 'This waits for the bridge.'

# What 0.5.0 added: sealed arguments, and the backup of a directory.
sb schedules create report --engine celery --task tasks.add --cron '0 5 1 * *' --kwargs '{"password": "example-password"}' --disabled
mkdir -p Documents/{taxes/2025,letters,drafts,empty} generations
echo 'a first CV' >Documents/cv.txt
echo 'buy milk' >Documents/todo.txt
seq 2000 >Documents/taxes/2025/receipts.csv
echo 'nothing to declare' >Documents/taxes/2025/return.txt
for name in ann ben cem dora emil fay gus 'Grüße 🚂'; do
  echo "Dear $name" >"Documents/letters/$name.txt"
done
echo 'an idea' >Documents/drafts/idea.txt
chmod 600 Documents/taxes/2025/return.txt
ln -s 2025/return.txt Documents/taxes/latest
# Without a PATH it finds no systemd, and starts the daemons itself.
HOME=$work PATH='' "$binary" folders add Documents --to "$disk" --machine desk --separate-disks
copied() {
  sb folders list --rescan
  # The copy keeps a folder or a loose file that was deleted.
  [ -z "$(diff -rq --no-dereference -x .archive-control Documents "$disk/desk/Documents" 2>&1 | sed "\\|^Only in $disk/desk/Documents:|d")" ] &&
    shows 'safe as of' folders list
}
# generation keeps what the directory has now, under a time at which its backup had the same.
generation() {
  await copied
  sleep 2
  local kept
  kept=generations/$(date -u +%Y-%m-%dT%H:%M:%SZ)
  mkdir "$kept"
  cp -a Documents/* "$kept"
  sleep 2
}
generation
echo 'a better CV' >Documents/cv.txt
echo 'Yours, Ana' >>Documents/letters/ann.txt
generation
rm Documents/letters/ben.txt
mv Documents/taxes/2025/{receipts,expenses}.csv
echo 'Dear Hal' >Documents/letters/hal.txt
generation
echo 'the best CV' >Documents/cv.txt
echo 'PS: see you soon' >>Documents/letters/ann.txt
rm -r Documents/todo.txt Documents/drafts
generation
sb versions list "desk:$work/Documents"
await test -s "$disk/desk/Documents/.archive-control/origins.json"

packed() {
  python3 -c '
import sqlite3, sys
db = sqlite3.connect("file:signalbox-data/signalbox.db?mode=ro", uri=True)
sys.exit(db.execute("SELECT 1 FROM event_blocks").fetchone() is None)'
}
await packed

kill "$worker"
wait "$worker"
kept commands issue retry-task --agent web-1 --engine celery --task-id urgent
# A server started on these files must call nobody.
sb notifications channels disable ops
sb notifications channels disable mail
stop_folder_daemons
kill "${daemons[@]}" "$server"
wait "${daemons[@]}" "$server"

mkdir -p "$out"
gzip -9n <signalbox-data/signalbox.db >"$out/server.db.gz"
gzip -9n <nas-state/daemon.db >"$out/daemon-source.db.gz"
gzip -9n <attic-state/daemon.db >"$out/daemon-target.db.gz"
for state in signalbox-daemon/*/daemon-state; do
  await test ! -e "$state/daemon.db-wal"
done
# A reserve is megabytes of nothing, which a daemon makes anew.
tar --format=posix --xattrs --exclude='*.log' --exclude='*reserve' -czf "$out/folder-backup.tar.gz" \
  -C / "${work#/}"/{Documents,generations,signalbox-daemon,signalbox-data/{daemon.token,rooms.stamp}} "${disk#/}"
