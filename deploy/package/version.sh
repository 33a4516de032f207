#!/bin/sh
# version.sh prints the version of the source tree: the file VERSION, and in a clone the commit, unless that is the release itself.
#
# version.sh VERSION TIME prints the version of its packages, in digits and dots, which dpkg, rpm and apk sort alike. Between
# releases that is the last release and the time of the commit: unlike a count of commits, tarballs and shallow clones know it.
set -eu
is_release() { echo "$1" | grep -qxE 'v?[0-9]+\.[0-9]+\.[0-9]+'; }

if [ $# = 0 ]; then
  version=$(cat VERSION)
  if [ -e .git ] && commit=$(git describe --always --exclude '*' --dirty=.dirty 2>/dev/null); then
    if ! is_release "$version" || ! git diff --quiet "$(git log -1 --format=%H -- VERSION)" --; then version=$version+$commit; fi
  fi
  echo "$version"
elif is_release "$1"; then
  echo "${1#v}"
else
  echo "$(awk '/^[0-9]/ {last = $1} END {print last}' appliance/e2e/testdata/released/releases.txt).$2"
fi
