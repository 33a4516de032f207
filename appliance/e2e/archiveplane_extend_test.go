package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// selectEpisodes has the source seed these files of a season of five. Without peers, adding it anew is how a client gets more.
func (r *safeRig) selectEpisodes(name string, selected ...int) {
	r.pack = pack{name: name}
	var unwanted []int
	for i, path := range []string{"e0", "e1", "e2", "e3", "more/e4"} {
		r.pack.entries = append(r.pack.entries, torrenttest.Entry{Path: path, Data: noise(uint64(i+1), 50_000)})
		if !slices.Contains(selected, i) {
			unwanted = append(unwanted, i)
		}
	}
	metainfo := clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: name}, r.pack.entries)
	meta, err := torrent.Parse(metainfo)
	must(r.t, err)
	r.pack.hash = meta.V1Hex()
	if _, there := r.from.program.Torrent(r.t, r.pack.hash); there {
		r.removeTorrent(r.from)
	}
	if _, err := os.Stat(r.from.Path("content", name)); err != nil {
		torrenttest.Lay(r.t, r.from.Path("content", name), r.pack.entries)
	}
	r.from.program.Seed(r.t, metainfo, clienttest.Torrent{Unwanted: unwanted})
}

// hasEpisodes compares the target's bytes, and asks its client.
func (r *safeRig) hasEpisodes(selected ...int) {
	r.t.Helper()
	there := listing(r.t, r.to.Path("content", r.pack.name))
	for _, i := range selected {
		e := r.pack.entries[i]
		if there[e.Path] != string(e.Data) {
			r.t.Fatalf("the copy has other bytes of %s", e.Path)
		}
		for name := range there {
			if name != e.Path && strings.Contains(name, filepath.Base(e.Path)) {
				r.t.Errorf("%s is left beside %s", name, e.Path)
			}
		}
	}
	if r.to.program == nil {
		return
	}
	r.to.program.Await(r.t, r.pack.hash, func(t torrents.Torrent) bool { return t.Complete && t.Activity == torrents.Running })
	for i, f := range r.to.program.Files(r.t, r.pack.hash) {
		if f.Wanted != slices.Contains(selected, i) {
			r.t.Errorf("want the files %v, the client has %+v", selected, f)
		}
	}
}

func TestMoreFilesAreSelected(t *testing.T) {
	needs.WholeSuite(t)
	for name, kind := range map[string]holding{"clients": inClients, "directory": toADirectory} {
		t.Run(name, func(t *testing.T) { moreFilesAreSelected(t, func() *safeRig { return twoDisks(t, kind) }) })
	}
	t.Run("to Transmission", func(t *testing.T) {
		moreFilesAreSelected(t, func() *safeRig { return twoDisks(t, inClients).reversed() })
	})
}

func (r *safeRig) reversed() *safeRig {
	r.from, r.to = r.to, r.from
	r.between(r.from, r.to)
	return r
}

func moreFilesAreSelected(t *testing.T, rig func() *safeRig) {
	needs.Time(t)
	t.Parallel()
	r := rig()
	r.enable(r.keepTwo(func(*shape.PolicyRule) {}))
	var kept []int
	for round, selected := range [][]int{{1}, {0, 3}, {0, 1, 2, 3, 4}} {
		r.selectEpisodes("pack", selected...)
		r.plans("pack")
		var jobs struct{ Items []archiveJob }
		r.Eventually("the policy's job", func() bool {
			r.Do("GET", "/jobs", nil, 200, &jobs)
			return len(jobs.Items) > round
		})
		r.await(jobs.Items[0].ID, "completed")
		r.plans("pack met: 2 copies")
		r.rest()
		kept = append(kept, selected...)
		r.hasEpisodes(kept...)
	}
	if n := r.Count(`SELECT count(*) FROM archive_jobs`); n != 3 {
		t.Errorf("%d jobs, want one for each selection", n)
	}
	r.scrubsBegin() // The source's selection has changed since it was read.
	if c := r.hasVerdict("pack", "safe"); c.Partial {
		t.Errorf("content %+v", c)
	}
}

func TestLinkedTwinsAreExtendedOnce(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := twoDisks(t, inClients)
	r.selectEpisodes("pack", 1)
	must(t, os.MkdirAll(r.from.Path("content", "twin/more"), 0o755))
	for _, e := range r.pack.entries {
		must(t, os.Link(r.from.Path("content", "pack/"+e.Path), r.from.Path("content", "twin/"+e.Path)))
	}
	r.selectEpisodes("twin", 1)
	r.enable(r.keepTwo(func(*shape.PolicyRule) {}))
	r.plans("pack met", "twin met")
	r.rest()
	r.selectEpisodes("pack", 1, 2)
	r.selectEpisodes("twin", 1, 2)
	r.plans("pack met", "twin met")
	r.rest()
	r.hasEpisodes(1, 2)
	a, err := os.Stat(r.to.Path("content", "pack/e2"))
	must(t, err)
	if b, err := os.Stat(r.to.Path("content", "twin/e2")); err != nil || !os.SameFile(a, b) {
		t.Errorf("the new file is stored twice: %v", err)
	}
}

func TestCancelledExtensionSeedsAsBefore(t *testing.T) { cancelledExtension(t, inClients) }

func cancelledExtension(t *testing.T, kind holding) {
	needs.Time(t)
	t.Parallel()
	r := twoDisks(t, kind)
	r.selectEpisodes("pack", 1)
	r.await(r.startJob(r.copying("pack", nil)).ID, "completed")
	r.rest()
	r.selectEpisodes("pack", 1, 2)
	p := r.copying("pack", nil)
	r.warns(p, "the selection at daemon to grows by 1 file", true)
	g := r.to.hold("verify: read")
	id := r.startJob(p).ID
	g.await()
	r.cancel(id, g)
	r.hasEpisodes(1)
	r.await(r.startJob(r.copying("pack", nil)).ID, "completed")
	r.rest()
	r.hasEpisodes(1, 2)
}
