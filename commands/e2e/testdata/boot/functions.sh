#!/bin/bash
# Each script that the test sends to the guest begins with this file.

# ana runs a command as the desktop's user, in her home and with her own systemd.
ana() {
  (cd /home/ana && setpriv --reuid ana --regid ana --init-groups env HOME=/home/ana USER=ana XDG_RUNTIME_DIR=/run/user/1000 "$@")
}

# link prints the link with which a daemon of that name joins.
link() {
  signalbox daemons invite "$1" | grep -o "http://[^']*"
}

# as_on_desktop mounts a USB disk as a desktop does: for ana, on a directory that exists only while it is mounted.
as_on_desktop() {
  local options=uid=1000,gid=1000
  [[ $1 == exfat ]] || options+=,utf8,shortname=mixed,showexec,flush
  mkdir -p "/media/ana/${1^^}"
  mount -t "$1" -o "$options" "/dev/disk/by-label/${1^^}" "/media/ana/${1^^}"
}

# eject is its opposite.
eject() {
  umount "/media/ana/${1^^}"
  rmdir "/media/ana/${1^^}"
}

# equal fails, and says why, unless rsync finds the same files with the same content and times in both directories.
# Further arguments are for rsync.
equal() {
  local differences
  differences=$(rsync --dry-run --itemize-changes --recursive --checksum --times --omit-dir-times --modify-window=2 --delete \
    --exclude .archive-control "${@:3}" "$1/" "$2/")
  echo "$differences"
  [[ -z $differences ]]
}

# versions counts the processes of Signalbox by the version that they run.
versions() {
  local -A known
  local pid file
  for pid in $(pgrep -x signalbox); do
    file=$(stat -L -c %i "/proc/$pid/exe")
    known[$file]=${known[$file]-$("/proc/$pid/exe" version | cut -d' ' -f2)}
    echo "${known[$file]}"
  done | sort | uniq -c | xargs
}

# failed_units lists the services, of the system and of ana, that have failed or that systemd has had to start again.
failed_units() {
  systemctl list-units --failed --plain --no-legend
  ana systemctl --user list-units --failed --plain --no-legend
  journalctl --boot --quiet --output cat --grep 'Failed with result' || true
}
