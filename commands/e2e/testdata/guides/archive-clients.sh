# shellcheck shell=bash
# shellcheck source=/dev/null
. "$GUIDES/daemons.sh"

URL() { echo http://127.0.0.1:7780; }

serve
start_daemon nas
(umask 077 && echo secret >box.password)

# A qBittorrent on loopback that cannot find peers. It admits local clients with any password.
mkdir -p box profile/qBittorrent/config
cat >profile/qBittorrent/config/qBittorrent.conf <<EOF
[LegalNotice]
Accepted=true
[Meta]
MigrationVersion=8
[Network]
PortForwardingEnabled=false
[BitTorrent]
Session\DHTEnabled=false
Session\PeXEnabled=false
Session\LSDEnabled=false
Session\Interface=lo
Session\InterfaceAddress=127.0.0.1
Session\Port=7781
Session\QueueingSystemEnabled=false
Session\RefreshInterval=100
Session\DefaultSavePath=$PWD/box
[Preferences]
Connection\ResolvePeerCountries=false
WebUI\UseUPnP=false
WebUI\Address=127.0.0.1
WebUI\Port=7780
WebUI\LocalHostAuth=false
EOF
LC_ALL=C.UTF-8 qbittorrent-nox --profile="$PWD/profile" >qbittorrent.log 2>&1 &

seed() { await python3 "$GUIDES/torrent.py" 7780 "$1" "box/$2" "${@:3}"; }
seed linux debian-isos netinst.iso
seed courses lectures 01.mkv 02.mkv
seed movies sintel sintel.mkv
seed cross-seed sintel sintel.mkv

before() {
  case $1 in
  *'daemon check'*) sed -i 's/^address = .*/address = "off"/' box.toml ;;
  *'routes create'*) await_output '^box  *online' signalbox daemons list ;;
  esac
}
