package client_test

import (
	"fmt"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func fill(p *clienttest.Program, n int) {
	for i := range n {
		p.Mock.Fill(clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: fmt.Sprint("film ", i)}, []torrenttest.Entry{{Path: "f", Data: []byte("x")}}))
	}
}

func TestListingManyTorrentsTakesOneCall(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	for _, name := range []string{"qbittorrent 5.3.0", "transmission 4.1.4"} {
		r := newRig(t, mock(name), clienttest.Options{})
		n := sweep.Size(50, 2100)
		fill(r.p, n)
		first := r.list()
		if calls := r.p.Mock.Calls(); len(first.Resources) != n || len(calls) > 2010 {
			t.Errorf("%s: %d resources by %d calls", name, len(first.Resources), len(calls))
		}
		second := r.list()
		if calls := r.p.Mock.Calls(); len(calls) != 1 || second.Token != first.Token {
			t.Errorf("%s: again by %d calls", name, len(calls))
		}
	}
}

func TestListingFollowsTheClient(t *testing.T) {
	eachMock(t, "", func(t *testing.T, start starter) {
		r := newRig(t, start, clienttest.Options{})
		s := r.lay("tv")
		a := s.at("tv")
		want := r.settings()
		a.Category, a.Labels, a.ShareLimits = want.Category, want.Labels, want.Limits.Message()
		r.add(a)
		stopped := r.list()
		got := stopped.Resources[0]
		if got.Category != want.Category || fmt.Sprint(got.Labels) != fmt.Sprint(want.Labels) || got.ShareLimits.String() != a.ShareLimits.String() ||
			!got.Stopped || got.Seeding == nil || got.FileCount != 3 || got.AddedAt == nil {
			t.Errorf("%v", got)
		}
		tree := r.tree(s)
		got.Resource.ClientId, tree.Header.Resource.ClientId = "0b9d2a52-6f0c-4c1e-9d5e-0a1b2c3d4e5f", "0b9d2a52-6f0c-4c1e-9d5e-0a1b2c3d4e5f"
		tree.Header.Files = append(tree.Header.Files, tree.Files.Entry(0), tree.Files.Entry(1), tree.Files.Entry(2), tree.Others.Entry(0), tree.Others.Entry(1))
		must(t, valid.Message(got), valid.Message(tree.Header))
		if now := r.list(); now.Token != stopped.Token || now.Resources[0].ContentRevision != tree.Header.ContentRevision {
			t.Errorf("after a preview: %v", now)
		}
		must(t, r.p.Driver.Start(t.Context(), s.hash))
		r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Activity == client.Running })
		if now := r.list(); now.Token == stopped.Token || now.Resources[0].Stopped || now.Resources[0].Category != want.Category {
			t.Errorf("after a start: %v", now)
		}
	})
}

// BenchmarkListing lists 30,000 torrents again. The mock's work is part of the time.
func BenchmarkListing(b *testing.B) {
	for _, name := range []string{"qbittorrent 5.3.0", "transmission 4.1.4"} {
		b.Run(name, func(b *testing.B) {
			p := clienttest.Mock(b, name, clienttest.Options{})
			fill(p, 30_000)
			back, err := client.New(client.Options{Driver: p.Driver, Roots: rootAt(b, p.Downloads)})
			must(b, err)
			_, err = back.ListResources(b.Context())
			for b.Loop() {
				must(b, err)
				_, err = back.ListResources(b.Context())
			}
		})
	}
}
