#!/bin/sh
# version.sh VERSION prints a version that dpkg, rpm and apk all accept and sort alike: digits and dots. A release, v1.2.3,
# is 1.2.3. Any other commit is the last release, or 0.0.0, and the number of commits since: 1.2.3.17.
set -eu
if echo "$1" | grep -qxE 'v?[0-9]+\.[0-9]+\.[0-9]+'; then
  echo "${1#v}"
elif tag=$(git describe --tags --abbrev=0 --match 'v[0-9]*.[0-9]*.[0-9]*' --exclude '*-*' 2>/dev/null); then
  echo "${tag#v}.$(git rev-list --count "$tag..HEAD")"
else
  echo "0.0.0.$(git rev-list --count HEAD 2>/dev/null || echo 0)"
fi
