#!/bin/sh
# Stands in for the binary in `make emulate`. The folder that holds it also has `program`, a build for another processor, and
# `qemu`, its emulator.
#
# The program starts its own file again, and the kernel cannot run that. So each process is loaded under a name of its own, which
# is then given to this script.
set -eu
folder=${0%/*}
self=$folder/process-$$
system=/usr/bin:/bin

PATH=$system ln -f "$folder/program" "$self"
(
  PATH=$system
  while kill -0 $$ && ! grep -qF "$self" /proc/$$/maps; do sleep 0.01; done
  ln -f "$folder/signalbox" "$self"
) >/dev/null 2>&1 3>&- 4>&- &

# A script does not learn the name that it was started with. Only the supervisor of a run has no arguments.
name=signalbox
if [ $# = 0 ]; then name=signalbox-run-supervisor; fi
exec "$folder/qemu" -0 "$name" "$self" "$@"
