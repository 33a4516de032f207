//go:build interop

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/backend"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// TestInteropSeedboxAndNAS keeps two copies of a library with cross-seeds, hard links, renamed and unselected files, while other
// programs and people change it. Every verdict is compared with the bytes on the disks and with what both clients say.
func TestInteropSeedboxAndNAS(t *testing.T) {
	needs.Root(t)
	t.Parallel()
	python, err := virtualEnvironment("testdata/interop/requirements-seedbox.txt")
	testkit.NoError(t, err)
	w := newSeedboxWorld(t)
	lib := w.seedLibrary()
	w.join(w.box)
	w.join(w.nas)

	t.Log("one policy makes the second copies")
	w.must(w.run(nil, "policies", "create", "keep", "--from", "box", "--all", "--copies", "2", "--keep-free", "1KiB", "--enable", "--yes"))
	w.awaitMet(len(lib.all))
	w.awaitVerdicts(lib, nil)
	w.must(w.run(nil, "copies", "list", "--check"))
	w.checkSeeded(w.box, lib.all...)
	w.checkSeeded(w.nas, lib.all...)
	if n := w.storedAtNAS(lib.film.data[0]); n != 1 {
		t.Errorf("the NAS stores the film of three torrents %d times", n)
	}

	t.Log("qbit_manage deletes the orphans, and the daemon restarts")
	w.cleanOrphans(python)
	w.box.stop()
	w.box.start()
	w.awaitVerdicts(lib, nil)

	t.Log("bit rot in a renamed file that the media library links")
	w.rot(lib.link)
	if w.run(nil, "copies", "scrub", lib.renamed.name, "--daemon", "box", "--watch") == nil {
		t.Error("the scrub has found nothing")
	}
	w.awaitVerdicts(lib, map[*release]string{lib.renamed: "rotten"})
	w.must(w.run(nil, "routes", "create", "back", "--from", "nas", "--to", "box", "--wait", "2m"))
	w.must(w.run(nil, "copies", "repair", lib.renamed.name, "--yes", "--watch"))
	w.awaitVerdicts(lib, nil)
	w.checkSeeded(w.box, lib.renamed)
	w.checkBytes(lib.link, lib.renamed.data[0])

	t.Log(`"Set location" at the NAS`)
	elsewhere := filepath.Join(w.nas.client.Downloads, "elsewhere")
	w.nas.client.Do(t, "torrent-set-location", map[string]any{"ids": []string{lib.flat.hash}, "location": elsewhere, "move": true})
	w.nas.client.Await(t, lib.flat.hash, func(t torrents.Torrent) bool { return t.Dir == elsewhere })
	w.awaitVerdicts(lib, nil)
	w.checkSeeded(w.nas, lib.flat)

	t.Log("the film leaves the seedbox with its cross-seeds, and one of them comes back after another cleaning")
	w.must(w.run(nil, "batches", "move", "box", "nas", "--category", "films", "--keep-free", "1KiB", "--yes", "--watch"))
	for _, r := range []*release{lib.film, lib.twin, lib.linkedTwin} {
		if _, found := w.box.client.Torrent(t, r.hash); found {
			t.Errorf("qBittorrent still has %s", r.name)
		}
	}
	w.checkSeeded(w.nas, lib.all...)
	w.cleanOrphans(python)
	w.must(w.run(nil, "jobs", "restore", "box", lib.linkedTwin.name, "--yes", "--watch"))
	w.checkSeeded(w.box, lib.linkedTwin)

	t.Log("both clients delete a torrent with its files")
	paths := append(w.filesAt(w.box, w.seeding(w.box, lib.flat)), w.filesAt(w.nas, w.seeding(w.nas, lib.flat))...)
	w.box.client.Do(t, "torrents/delete", map[string]any{"hashes": lib.flat.hash, "deleteFiles": "true"})
	w.nas.client.Do(t, "torrent-remove", map[string]any{"ids": []string{lib.flat.hash}, "delete-local-data": true})
	testkit.Eventually(t, "the files are deleted", func() bool { return !slices.ContainsFunc(paths, exists) })
	w.awaitVerdicts(lib, map[*release]string{lib.film: "single", lib.twin: "single", lib.flat: "lost"})
	if w.run(nil, "copies", "list", lib.flat.name, "--check") == nil {
		t.Error("lost content passes the check")
	}
}

// awaitMet waits until the policy has nothing left to do for that many pieces of content, and none is unmet.
func (w *seedboxWorld) awaitMet(n int) {
	w.t.Helper()
	poll := time.Tick(sweep.Length(time.Millisecond, 15*time.Second)) // each request plans the whole library
	w.await(sweep.Length(patience, 3*time.Hour), "the policy is met", func() (bool, any) {
		<-poll
		var doc struct{ Plan shape.PolicyPlan }
		err := w.run(&doc, "policies", "show", "keep")
		plan := doc.Plan
		return err == nil && plan.Counts["met"] == n && plan.Counts["unmet"] == 0, fmt.Sprint(plan.Counts, err)
	})
}

// seedboxLibrary is what qBittorrent seeds.
type seedboxLibrary struct {
	film, twin, linkedTwin *release // the same files: at the same paths, and by hard links
	renamed, flat, partial *release
	link                   string // the media library's hard link to the first file of renamed
	all                    []*release
}

func (w *seedboxWorld) seedLibrary() *seedboxLibrary {
	t, qb, l := w.t, w.box.client, &seedboxLibrary{}
	seed := byte(0)
	files := func(names ...string) (entries []torrenttest.Entry) {
		for _, name := range names {
			seed++
			entries = append(entries, torrenttest.Entry{Path: name, Data: torrenttest.Bytes(seed, 200_000+int(seed))})
		}
		return entries
	}
	link := func(from, to string) {
		testkit.NoError(t, os.MkdirAll(filepath.Dir(to), 0o755), os.Link(from, to))
	}
	add := func(o torrenttest.Options, entries []torrenttest.Entry, how clienttest.Torrent) *release {
		r := w.release(o, entries)
		if how.Dir == "" && !exists(filepath.Join(qb.Downloads, o.Name)) {
			torrenttest.Lay(t, filepath.Join(qb.Downloads, o.Name), entries)
		}
		qb.Seed(t, r.metainfo, how)
		l.all = append(l.all, r)
		return r
	}

	film := files("film.mkv", "film.nfo")
	limited := torrents.Settings{Category: "films", Limits: &backend.Limits{Ratio: new(2.0)}}
	l.film = add(torrenttest.Options{Name: "Film (2020)"}, film, clienttest.Torrent{Settings: limited})
	l.twin = add(torrenttest.Options{Name: "Film (2020)", PieceBytes: 32 << 10}, film, clienttest.Torrent{})
	crossSeeds := filepath.Join(qb.Downloads, "cross-seed")
	for _, e := range film {
		link(filepath.Join(qb.Downloads, "Film (2020)", e.Path), filepath.Join(crossSeeds, "Film.2020.1080p", e.Path))
	}
	l.linkedTwin = add(torrenttest.Options{Name: "Film.2020.1080p"}, film, clienttest.Torrent{Dir: crossSeeds})

	rename := func(r *release, from, to string) {
		qb.Do(t, "torrents/renameFile", map[string]any{"hash": r.hash, "oldPath": from, "newPath": to})
		qb.Eventually(t, "the rename", func() bool { return exists(filepath.Join(qb.Downloads, to)) })
	}
	l.renamed = add(torrenttest.Options{Name: "Show S01"}, files("e01.mkv", "e02.mkv"), clienttest.Torrent{})
	rename(l.renamed, "Show S01/e01.mkv", "Show S01/Pilot.mkv")
	l.link = w.box.path("content", "library/Show/Season 1/Pilot.mkv")
	link(filepath.Join(qb.Downloads, "Show S01/Pilot.mkv"), l.link)

	// That is what qBittorrent's "Don't create subfolder" makes.
	l.flat = add(torrenttest.Options{Name: "Album"}, files("01.flac", "02.flac"), clienttest.Torrent{})
	rename(l.flat, "Album/01.flac", "01.flac")
	rename(l.flat, "Album/02.flac", "02.flac")

	l.partial = add(torrenttest.Options{Name: "Box set"}, files("a.mkv", "b.mkv", "c.mkv"), clienttest.Torrent{Unwanted: []int{1}})
	delete(l.partial.data, 1)

	var books [][]byte
	for i := range sweep.Length(2, 2000) {
		entries := []torrenttest.Entry{{Path: "book.txt", Data: fmt.Append(nil, "book ", i)}}
		r := w.release(torrenttest.Options{Name: fmt.Sprint("Book ", i)}, entries)
		torrenttest.Lay(t, filepath.Join(qb.Downloads, r.name), entries)
		l.all, books = append(l.all, r), append(books, r.metainfo)
	}
	qb.SeedMany(t, books)

	downloading := w.release(torrenttest.Options{Name: "Still downloading"}, files("new.mkv", "new.nfo"))
	qb.Do(t, "torrents/add", map[string]any{"torrents": downloading.metainfo})
	qb.Await(t, downloading.hash, func(t torrents.Torrent) bool { return t.Activity == torrents.Running })
	return l
}
