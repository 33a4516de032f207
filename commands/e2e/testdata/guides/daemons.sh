# shellcheck shell=bash
# Archive daemons for the guides. The server must be running.

# invitation NAME prints a join link.
invitation() {
  signalbox daemons invite "$1" | sed -n "s/^signalbox daemon join '\(.*\)'$/\1/p"
}

# start_daemon NAME [JOIN FLAGS] runs a daemon from NAME.toml, with the directory NAME as its content root "media".
start_daemon() {
  mkdir -p "$1"
  signalbox daemon join "$(invitation "$1")" --config "$1.toml" --content "media=$1" --listen 127.0.0.1:0 "${@:2}" || return
  sed -i 's/^#* *quiet_time = .*/quiet_time = "10ms"/' "$1.toml" # or each job waits 5 s for writers
  signalbox daemon run --config "$1.toml" >"$1.log" 2>&1 &
  await_output "^$1  *online" signalbox daemons list
}

# two_daemons starts box, which lists films, garden and holiday, and an empty nas. It creates no route.
two_daemons() {
  local name
  mkdir -p box/films box/garden box/holiday
  head -c 1048576 /dev/urandom >box/films/short.mkv
  head -c 3000000 /dev/urandom >box/holiday/beach.jpg
  echo 'two weeks at the sea' >box/holiday/notes.txt
  echo 'plant the roses in March' >box/garden/notes.txt
  start_daemon box || return
  start_daemon nas || return
  for name in films garden holiday; do
    await_output "^$name .* yes " signalbox inventory resources box --refresh
  done
}
