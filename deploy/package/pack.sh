#!/bin/sh
# pack.sh FORMAT ARCH BINARY MANUAL DIR writes one package into DIR. `make packages` calls it, and sets NFPM, MAINTAINER,
# PACKAGE_VERSION and SOURCE_DATE_EPOCH. The same input gives the same bytes.
set -eu
umask 022
format=$1 arch=$2 binary=$3 manual=$4
name=signalbox_${PACKAGE_VERSION}_$arch
out=$(cd "$5" && pwd)/$name.$format
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

case $format in
tar.gz) sh deploy/package/stage.sh "$binary" "$manual" /usr/local "$work/$name" ;;
*)
  sh deploy/package/stage.sh "$binary" "$manual" /usr "$work/usr"
  cp -R deploy/package "$work/scripts"
  # A package manager takes each script as one file.
  sed -i -e '/^\. \.\/units\.sh$/{r deploy/package/units.sh' -e 'd;}' "$work/scripts/postinst.sh" "$work/scripts/prerm.sh"
  PACKAGE_VERSION=$(sh deploy/package/version.sh --format "$format" "$PACKAGE_VERSION")
  ;;
esac
cd "$work"
case $arch in darwin-*) rm -r "${name:?}/lib" "$name/share/signalbox" ;; esac # the units and their scripts
[ "$format" != deb ] || mv usr/share/zsh/site-functions usr/share/zsh/vendor-completions
find . -exec touch -d "@$SOURCE_DATE_EPOCH" {} +

case $format in
tar.gz) tar --sort=name --owner=0 --group=0 --numeric-owner -I 'gzip -n' -cf package "$name" ;;
*) ARCH=$(echo "$arch" | sed s/armv/arm/) $NFPM package --config scripts/nfpm.yaml --packager "$format" --target package >/dev/null ;;
esac
mv package "$out"
echo "$out"
