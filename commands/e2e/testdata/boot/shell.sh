#!/bin/sh
# The guest's end of the test's serial port. Each line that it reads is a script in base64, and each line that it writes is
# that script's exit code and output.
exec 3<>/dev/virtio-ports/shell
echo '0 ' >&3
while read -r script <&3; do
  echo "$script" | base64 -d >/run/script
  # A new file each time, because a process in the background may still write to the last one.
  rm -f /run/output
  timeout 900 bash -eu -o pipefail /run/script </dev/null >/run/output 2>&1 3>&-
  echo "$? $(base64 -w0 /run/output)" >&3
done
