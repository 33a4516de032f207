#!/bin/sh
# Makes the service's user and group, unless they exist. The second form of each is BusyBox's.
set -eu
PATH=$PATH:/usr/sbin:/sbin

if ! getent group signalbox >/dev/null; then
  if command -v groupadd >/dev/null; then groupadd --system signalbox; else addgroup -S signalbox; fi
fi
if ! getent passwd signalbox >/dev/null; then
  if command -v useradd >/dev/null; then
    useradd --system --gid signalbox --home-dir /var/lib/signalbox --no-create-home --shell /usr/sbin/nologin signalbox
  else
    adduser -S -D -H -G signalbox -h /var/lib/signalbox -s /sbin/nologin signalbox
  fi
fi
