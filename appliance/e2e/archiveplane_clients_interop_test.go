//go:build interop

package e2e

import (
	"cmp"
	"testing"

	"signalbox/appliance/archive/backend"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// TestInteropTorrentMovesBetweenRealClients takes a whole torrent, and one whose selection shares pieces with another file, from
// qBittorrent to Transmission and back.
func TestInteropTorrentMovesBetweenRealClients(t *testing.T) {
	t.Parallel()
	for _, suite := range clienttest.Suites() {
		torrentMovesBetweenRealClients(t, suite)
	}
}

func torrentMovesBetweenRealClients(t *testing.T, suite string) {
	for name, unwanted := range map[string][]int{"whole": nil, "selection": {1}} {
		t.Run(cmp.Or(suite, "installed")+"/"+name, func(t *testing.T) {
			t.Parallel()
			r := newClientRig(t)
			q := r.holder("q", func(m *machine) *clienttest.Program {
				return clienttest.Real(t, clienttest.QBittorrent, clienttest.Options{Downloads: m.Path("content", ""), Suite: suite})
			})
			tr := r.holder("tr", func(m *machine) *clienttest.Program {
				return clienttest.Real(t, clienttest.Transmission, clienttest.Options{Downloads: m.Path("content", ""), Suite: suite})
			})
			r.startAll()
			state := torrentState{Name: name, Category: "films", Labels: []string{"keep", "zäh"}, PartialSelection: unwanted != nil,
				ShareLimits: &backend.Limits{Ratio: new(2.5)}}
			p := r.seed(q, name, torrenttest.V1, clienttest.Torrent{Unwanted: unwanted,
				Settings: torrents.Settings{Category: state.Category, Labels: state.Labels, Limits: state.ShareLimits}})
			for _, hop := range [][2]*holder{{q, tr}, {tr, q}} {
				r.between(hop[0], hop[1])
				r.move(hop[0], hop[1], r.copying(name, nil), state, state, unwanted != nil)
				r.intact(hop[1], p)
				hop[1].program.Await(t, p.hash, func(t torrents.Torrent) bool { return t.Complete && t.Activity == torrents.Running && t.LeftBytes == 0 })
				if _, there := hop[0].program.Torrent(t, p.hash); there {
					t.Errorf("%s still has the torrent", hop[0].program.Kind)
				}
			}
		})
	}
}

func TestInteropPrivateTorrentHasOneSeeder(t *testing.T) {
	t.Parallel()
	pair := func(from, to string) pairing {
		return func(r *clientRig) (*holder, *holder) {
			installed := func(kind string) func(*machine) *clienttest.Program {
				return func(m *machine) *clienttest.Program {
					return clienttest.Real(r.t, kind, clienttest.Options{Downloads: m.Path("content", "")})
				}
			}
			return r.holder("from", installed(from)), r.holder("to", installed(to))
		}
	}
	toTransmission, toQBittorrent := pair(clienttest.QBittorrent, clienttest.Transmission), pair(clienttest.Transmission, clienttest.QBittorrent)
	t.Run("move and undo", func(t *testing.T) { newPrivateRig(t, toQBittorrent).movesAndComesBack() })
	t.Run("forced", func(t *testing.T) { newPrivateRig(t, toTransmission).isForcedToSeed() })
	t.Run("policy", func(t *testing.T) { newPrivateRig(t, toTransmission).isEvictedByAPolicyLater() })
}

func eachReal(t *testing.T, kind string, suites []string, test func(*testing.T, clientStarter)) {
	for _, suite := range suites {
		t.Run(kind+"/"+cmp.Or(suite, "installed"), func(t *testing.T) {
			t.Parallel()
			test(t, func(t *testing.T, o clienttest.Options) *clienttest.Program {
				o.Suite = suite
				return clienttest.Real(t, kind, o)
			})
		})
	}
}

func TestInteropJobOutlivesAKilledClient(t *testing.T) {
	t.Parallel()
	eachReal(t, clienttest.Transmission, clienttest.Suites(), jobOutlivesAKilledClient)
}

func TestInteropClientThatForgetsACopyBeforeItIsListed(t *testing.T) {
	t.Parallel()
	eachReal(t, clienttest.Transmission, []string{clienttest.Installed}, clientThatForgetsACopyBeforeItIsListed)
}

func TestInteropClientThatLooksInAnotherFolder(t *testing.T) {
	t.Parallel()
	eachReal(t, clienttest.Transmission, []string{clienttest.Installed}, clientThatLooksInAnotherFolder)
}

func TestInteropSetLocationDuringTheRetention(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{clienttest.QBittorrent, clienttest.Transmission} {
		eachReal(t, kind, clienttest.Suites()[1:], setLocationDuringTheRetention)
	}
}

// TestInteropGroupMovesBetweenRealClients moves torrents of the same paths, and one with hard links to them.
func TestInteropGroupMovesBetweenRealClients(t *testing.T) {
	t.Parallel()
	r := newClientRig(t)
	holder := func(name, kind string) *holder {
		return r.holder(name, func(m *machine) *clienttest.Program {
			return clienttest.Real(t, kind, clienttest.Options{Downloads: m.Path("content", "")})
		})
	}
	seedGroup(r, holder("from", clienttest.QBittorrent), holder("to", clienttest.Transmission)).moveByBatch()
}

func TestInteropPolicyKeepsASelection(t *testing.T) { policyKeepsASelection(t, inRealClients) }

func TestInteropMoreFilesAreSelected(t *testing.T) {
	for _, suite := range clienttest.Suites() {
		for name, c := range map[string]struct {
			kind        string
			preferences map[string]any
		}{
			"Transmission":     {kind: clienttest.Transmission},
			"qBittorrent":      {kind: clienttest.QBittorrent},
			"incomplete names": {clienttest.QBittorrent, map[string]any{"incomplete_files_ext": true, "use_unwanted_folder": true}},
		} {
			t.Run(suite+" "+name, func(t *testing.T) {
				moreFilesAreSelected(t, func() *safeRig {
					r := &safeRig{clientRig: beforeScrubHours(t)}
					r.from = r.mocked("from", "transmission 4.0.6")
					r.to = r.holder("to", func(m *machine) *clienttest.Program {
						return clienttest.Real(t, c.kind, clienttest.Options{Downloads: m.Path("content", ""), Suite: suite})
					})
					if c.preferences != nil {
						r.to.program.Prefer(t, c.preferences)
					}
					return r.startOnTwoDisks()
				})
			})
		}
	}
}

func TestInteropCancelledExtension(t *testing.T) { cancelledExtension(t, inRealClients) }

func TestInteropPolicySelectsByTracker(t *testing.T) { policySelectsByTracker(t, inRealClients) }
