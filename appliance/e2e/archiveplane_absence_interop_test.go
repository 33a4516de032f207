//go:build interop

package e2e

import (
	"testing"

	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestInteropLostTorrents(t *testing.T) {
	t.Parallel()
	r := newClientRig(t)
	r.holder("q", func(m *machine) *clienttest.Program {
		return clienttest.Real(t, clienttest.QBittorrent, clienttest.Options{Downloads: m.Path("content", "")})
	})
	r.holder("t", func(m *machine) *clienttest.Program {
		return clienttest.Real(t, clienttest.Transmission, clienttest.Options{Downloads: m.Path("content", "")})
	})
	r.losesTorrents()
}
