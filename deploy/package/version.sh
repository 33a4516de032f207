#!/bin/sh
# version.sh prints the version of the source tree: the file VERSION, and in a clone the commit, unless that is the release itself.
#
# version.sh VERSION TIME prints the version in the names of its packages and in the image's tag. Between releases, the time of the
# commit replaces its hash: it sorts, and unlike a count of commits, tarballs and shallow clones know it.
#
# version.sh --format FORMAT PACKAGE_VERSION spells that for a package manager, so that a pre-release sorts below its release.
set -eu
release='v?[0-9]+\.[0-9]+\.[0-9]+'
label='[a-z][a-z0-9.]*'
is_release() { echo "$1" | grep -qxE "$release"; }

if [ $# = 0 ]; then
  version=$(cat VERSION)
  if [ -e .git ] && commit=$(git describe --always --exclude '*' --dirty=.dirty 2>/dev/null); then
    if ! is_release "$version" || ! git diff --quiet "$(git log -1 --format=%H -- VERSION)" --; then version=$version+$commit; fi
  fi
  echo "$version"
elif [ "$1" = --format ]; then
  case $2 in
  apk) spelling='_pre\2' ;; # apk has a fixed list of suffixes, without "dev"
  *) spelling='~\1.\2' ;;
  esac
  echo "$3" | sed -E "s/-($label)\\.([0-9]+)\$/$spelling/"
elif is_release "$1"; then
  echo "${1#v}"
else
  version=${1%%+*}
  # Package managers reject a version such as "nightly".
  echo "$version" | grep -qxE "$release(-$label)?" || version=$(cat VERSION)
  echo "${version#v}.$2"
fi
