#!/bin/bash
# Makes a desktop of the fresh guest: /home on a disk of its own, and the user ana with some files.
set -eu
mkdir -p /given /srv/signalbox /backup /var/log/journal
echo '127.0.1.1 desk' >>/etc/hosts
cat >/etc/fstab <<END
LABEL=home /home ext4 defaults 0 2
LABEL=given /given ext4 ro 0 0
LABEL=EXT4 /srv/signalbox ext4 nofail,x-systemd.device-timeout=5s 0 0
LABEL=BACKUP /backup ext4 nofail,x-systemd.device-timeout=5s 0 0
END
systemctl daemon-reload
mount /home
mount /given
# As on systems that keep little on the root file system.
install -d -m 700 /home/root
sed -i 's|:/root:|:/home/root:|' /etc/passwd
adduser --quiet --disabled-password --comment '' ana
echo 'ana ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ana
loginctl enable-linger ana
systemctl start user@1000

cd /home/ana
mkdir -p Documents/{letters,taxes/2025} Pictures/holiday
echo 'Dear Ben' >'Documents/letters/Grüße an Ben.txt'
seq 50000 >Documents/taxes/2025/receipts.csv
touch Documents/taxes/empty
head -c 2M /dev/urandom >Pictures/holiday/beach.jpg
echo 'a loose file' >Pictures/notes.txt
chown -R ana: .
