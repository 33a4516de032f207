# shellcheck shell=bash
# Archive daemons for the guides. The server must be running.

# invitation NAME prints a join link.
invitation() {
  signalbox daemons invite "$1" | sed -n "s/^signalbox daemon join '\(.*\)'$/\1/p"
}

# shorten_quiet_time FILE... spares each job the 5 s wait for programs that may still be writing.
shorten_quiet_time() {
  sed -i 's/^#* *quiet_time = .*/quiet_time = "10ms"/' "$@"
}

# await_listed DAEMON RESOURCE... waits until the daemon has hashed them.
await_listed() {
  local name
  for name in "${@:2}"; do
    await_output "^$name .* yes " signalbox inventory resources "$1" --rescan
  done
}

# start_daemon NAME [JOIN FLAGS] runs a daemon from NAME.toml, with the directory NAME as its content root "media".
start_daemon() {
  mkdir -p "$1"
  signalbox daemon join "$(invitation "$1")" --config "$1.toml" --content "media=$1" --listen 127.0.0.1:0 "${@:2}" || return
  shorten_quiet_time "$1.toml"
  signalbox daemon run --config "$1.toml" >"$1.log" 2>&1 &
  await_output "^$1  *online" signalbox daemons list
}

# two_daemons starts box, which lists films, garden and holiday, and an empty nas. It creates no route.
two_daemons() {
  mkdir -p box/films box/garden box/holiday
  head -c 1048576 /dev/urandom >box/films/short.mkv
  head -c 3000000 /dev/urandom >box/holiday/beach.jpg
  echo 'two weeks at the sea' >box/holiday/notes.txt
  echo 'plant the roses in March' >box/garden/notes.txt
  start_daemon box || return
  start_daemon nas || return
  await_listed box films garden holiday
}
