# The deb, rpm and apk. pack.sh gives the variables, and runs nfpm in a directory with usr/ as stage.sh fills it and scripts/.
name: signalbox
arch: ${ARCH}
version: ${PACKAGE_VERSION}
version_schema: none
section: net
maintainer: ${MAINTAINER}
license: unstated
description: Server for task queues, rooms and archive jobs, with SQLite inside # one line: the apk has no way to write more
umask: 0o022
contents:
  - {src: usr, dst: /usr, type: tree}
  - {dst: /etc/signalbox, type: dir, file_info: {mode: 0755}}
  - src: scripts/signalbox.toml
    dst: /etc/signalbox/signalbox.toml
    type: config|noreplace
    file_info: {mode: 0640, owner: root, group: signalbox}
scripts:
  preinstall: scripts/user.sh # before the files, one of which belongs to the group
  postinstall: scripts/postinst.sh
  preremove: scripts/prerm.sh
  postremove: scripts/postrm.sh
deb:
  predepends: [passwd]
rpm:
  buildhost: localhost
apk:
  scripts:
    postupgrade: scripts/postinst.sh
