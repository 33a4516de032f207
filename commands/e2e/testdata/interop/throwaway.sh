#!/bin/sh
# throwaway.sh DIR GIVEN is the first process of new namespaces. It lays memory over this machine's root, moves into that,
# and becomes a systemd that runs nothing by itself. The directory GIVEN is there as /mnt, read-only.
set -eu
[ $$ = 1 ]
mount --make-rprivate /
mount -t tmpfs tmpfs "$1"
cd "$1"
mkdir -m 755 upper work root
mount -t overlay overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" root
cd root

# What the kernel has only once, for all namespaces, cannot be written.
mount -t proc proc proc
mount -o bind,ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do cp -a /dev/$device dev; done
ln -s pts/ptmx dev/ptmx
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs tmpfs tmp
mount -o bind,ro "$2" mnt

mkdir run/host-root
pivot_root . run/host-root
umount --lazy /run/host-root
cd /

# From here on every path is the throw-away root's. None of the machine's own services may start in it, and no Signalbox that
# it may have counts. Docker's images tell dpkg to ask nothing and to leave out man pages.
rm -rf /etc/systemd/system/* /lib/systemd/system/*.wants /lib/systemd/system-generators /etc/fstab \
  /etc/dpkg/dpkg.cfg.d/* /var/lib/apt/lists/* /var/lib/man-db/auto-update
if getent passwd signalbox >/dev/null; then
  dpkg --purge signalbox
  userdel --force signalbox
  rm -rf /etc/signalbox /var/lib/signalbox* /usr/local/bin/signalbox /usr/local/lib/systemd/system/signalbox*
fi
echo debian >/etc/hostname
# A systemd in a container expects this done: it hands credentials to a service by a mount. Nothing is shared with the machine.
mount --make-rshared /
mkdir /etc/systemd/system/service.d
printf '[Service]\nStandardOutput=append:/run/services.log\n' >/etc/systemd/system/service.d/log.conf
touch /run/entered
exec env container=other setpriv --bounding-set=-sys_module,-sys_time,-sys_boot,-sys_rawio,-sys_tty_config,-syslog,-audit_control,-audit_write \
  /lib/systemd/systemd --unit=multi-user.target
