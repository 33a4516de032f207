#!/bin/sh
# stage.sh BINARY MANUAL PREFIX DIR copies into DIR the files of an installation that will lie in PREFIX. `make install` and all
# packages get their files from here. MANUAL is what commands/release/manual and notices wrote.
# Run it at the top of the source tree.
set -eu
umask 022
binary=$1 manual=$2 prefix=$3 dir=$4

# put MODE DIRECTORY FILE... leaves the mode of a directory that exists alone, which `install -d` would not.
put() {
  mode=$1 into=$dir/$2
  shift 2
  mkdir -p "$into"
  install -m "$mode" "$@" "$into"
}

# Renamed into place, so that a service that starts meanwhile finds a whole binary.
mkdir -p "$dir/bin" "$dir/lib/systemd/system"
install -m 0755 "$binary" "$dir/bin/.signalbox.new"
mv -f "$dir/bin/.signalbox.new" "$dir/bin/signalbox"

for unit in signalbox.service signalbox-daemon.service signalbox-litestream.service signalbox-runner@.service; do
  sed "s|/usr/local/|${prefix%/}/|" deploy/$unit >"$dir/lib/systemd/system/$unit"
done
put 0755 share/signalbox deploy/package/setup.sh deploy/package/user.sh deploy/package/serve.sh deploy/first-task.sh
put 0644 share/signalbox deploy/package/signalbox.toml

rm -f "$dir"/share/man/man1/signalbox-*.1.gz
put 0644 share/man/man1 "$manual"/man1/*
put 0644 share/bash-completion/completions "$manual/signalbox"
put 0644 share/zsh/site-functions "$manual/_signalbox"
put 0644 share/fish/vendor_completions.d "$manual/signalbox.fish"

doc=share/doc/signalbox
put 0644 $doc README.md SECURITY.md config.example.toml "$manual/THIRD_PARTY_NOTICES.txt"
# Of deploy/, only what the manual links to or names: a user's own files there may hold secrets.
linked=$(grep -rhoE '\]\((\.\./)*deploy/[^)#]+' README.md docs | sed 's|^[]()./]*||' | sort -u)
for file in $(find docs -type f ! -name '.*') $linked deploy/daemon.example.toml deploy/compose/worker/Dockerfile \
  deploy/compose/worker/requirements.txt deploy/signalbox-celery/signalbox_celery.py; do
  [ ! -f "$file" ] || put 0644 "$doc/${file%/*}" "$file"
done
# An installation has no source tree to build the image from.
awk '/build: [&*]signalbox/ {print "    image: signalbox\n    pull_policy: never"; skip = 1; next} skip && /^      / {next} {skip = 0; print}' \
  deploy/compose/compose.yaml >"$dir/$doc/deploy/compose/compose.yaml"
