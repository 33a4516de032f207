#!/bin/sh
# disks.sh TREE GIVEN DIR makes the guest's disks in DIR: the root from TREE, an empty /home, one with the files of GIVEN, and four USB disks.
set -eu
tree=$1 given=$2 dir=$3
cd "$(dirname "$0")"

truncate -s 4G "$dir/root" "$dir/home" "$dir/given" "$dir/vfat" "$dir/exfat" "$dir/ext4" "$dir/backup"
mkfs.ext4 -q -d "$tree" "$dir/root"
mkfs.ext4 -q -L home "$dir/home"
mkfs.ext4 -q -L given -d "$given" "$dir/given"
mkfs.vfat -F 32 -n VFAT "$dir/vfat"
mkfs.exfat -L EXFAT "$dir/exfat"
mkfs.ext4 -q -L EXT4 "$dir/ext4"
mkfs.ext4 -q -L BACKUP "$dir/backup"

debugfs -w -f - "$dir/root" <<END
write shell.sh shell.sh
cd /etc/systemd/system
write shell.service shell.service
END
