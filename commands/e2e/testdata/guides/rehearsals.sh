# shellcheck shell=bash
serve
echo 'correct horse battery staple' >passphrase.txt
signalbox recovery-kit save kit.age <passphrase.txt
signalbox backups create
export TMPDIR=$PWD
