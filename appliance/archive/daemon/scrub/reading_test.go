package scrub

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// listed answers a query as the daemon does; nil if there is no resource.
func (r *rig) listed(routine bool) *pb.ResourceSummary {
	r.t.Helper()
	l, err := r.List(r.t.Context(), r.backend.ListResources)
	if r.must(err); len(l.Resources) == 0 {
		return nil
	}
	r.must(r.Check(r.t.Context(), l.Resources, routine))
	return l.Resources[0]
}

func (r *rig) lists(state pb.ReadState, path string) *pb.ResourceSummary {
	r.t.Helper()
	m := r.listed(false)
	if m.GetReadState() != state || m.GetChangedPath() != path {
		r.t.Fatalf("want %v %q: %v", state, path, m)
	}
	return m
}

func (r *rig) stat(name string) beneath.Stat {
	st, err := r.root.Lstat(name)
	r.must(err)
	return st
}

// link gives a file another name, again and again until the file system's clock has ticked.
func (r *rig) link(name string) {
	other := filepath.Join(r.torrents, "link")
	for was := r.stat(name); r.stat(name).CtimeNS == was.CtimeNS; {
		r.must(os.Link(filepath.Join(r.dir, name), other))
		r.must(os.Remove(other))
	}
}

func TestADifferenceQueuesOneScrub(t *testing.T) {
	for name, c := range map[string]struct {
		do    func(r *rig)
		state pb.ReadState
		path  string
	}{
		"link":  {func(r *rig) { r.link("films/b") }, touched, "films/b"},
		"mtime": {func(r *rig) { r.must(os.Chtimes(filepath.Join(r.dir, "films/b"), time.Time{}, time.Unix(1e9, 0))) }, changed, "films/b"},
		"size":  {func(r *rig) { r.must(os.Truncate(filepath.Join(r.dir, "films/b"), 10)) }, changed, "films/b"},
		"seen missing": {func(r *rig) {
			away := filepath.Join(r.torrents, "away")
			r.must(os.Rename(filepath.Join(r.dir, "films"), away))
			r.listed(false)
			r.must(os.Rename(away, filepath.Join(r.dir, "films")))
		}, changed, ""},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				r.ack.ScrubHours = "02:00-03:00 UTC"
				id := r.films()
				r.lists(pb.ReadState_READ_STATE_UNSPECIFIED, "")
				r.scrubbed(id)
				r.lists(asRead, "")
				c.do(r)
				r.reads.Store(0)
				change := r.lists(c.state, c.path).ChangeId
				r.kill()
				r.start()
				if r.after(time.Hour, id); r.reads.Load() != 0 {
					r.t.Fatal("it is read outside the hours")
				}
				if got := r.after(2*time.Hour, id); got.SettledChangeId != change || r.reads.Load() != 4 {
					r.t.Fatalf("%d reads for change %d: %v", r.reads.Load(), change, got)
				}
				r.lists(asRead, "")
				if r.after(3*day, id); r.reads.Load() != 4 {
					r.t.Error("it is read again")
				}
			})
		})
	}
}

func TestARottenCopyIsNotReadOverAndOver(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.films()
		r.scrubbed(id)
		r.flip("films/a", 0, 0)
		r.link("films/a")
		r.reads.Store(0)
		r.scrubbed(id, "films/a ROTTEN")
		for range 3 {
			r.lists(touched, "films/a")
			if got := r.after(day, id); got.RottenCount != 1 || r.reads.Load() != 4 {
				r.t.Fatalf("%d reads: %v", r.reads.Load(), got)
			}
		}
	})
}

func TestAWriteBehindAScrubIsNoReading(t *testing.T) {
	bubble(t, func(r *rig) {
		entries := []torrenttest.Entry{{Path: "a", Data: make([]byte, chunkBytes)}, {Path: "b", Data: make([]byte, 8*chunkBytes)}}
		torrenttest.Lay(r.t, filepath.Join(r.dir, "pack"), entries)
		r.torrent(torrenttest.Options{Version: torrenttest.V1, Name: "pack", PieceBytes: chunkBytes}, entries)
		r.ack.ScrubRate, r.noDigests = chunkBytes/10, true
		r.start()
		id := r.commit()
		r.order(id)
		r.after(45*time.Second, id)
		r.flip("pack/a", 0, time.Hour)
		if got := r.after(day, id); got.ReadAt != nil || got.RottenCount != 1 {
			r.t.Errorf("%v", got)
		}
	})
}

func TestOnlyAJobsOwnLinksAreFollowed(t *testing.T) {
	bubble(t, func(r *rig) {
		r.scrubbed(r.films())
		relink := func() {
			before := hashcache.KeyOf(r.stat("films/a"))
			r.link("films/a")
			r.must(r.Relinked(r.t.Context(), []hashcache.Key{before}, []hashcache.Key{hashcache.KeyOf(r.stat("films/a"))}))
		}
		relink()
		r.lists(asRead, "")
		r.link("films/a")
		relink()
		r.lists(touched, "films/a")
	})
}

func TestStagingDoesNotMakeAChangeRight(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.films()
		stage := func() {
			tree, err := r.ContentTree(r.t.Context(), id, backend.TreeOptions{})
			r.must(err)
			r.must(r.Staged(r.t.Context(), tree, func(uint32) bool { return true }))
		}
		stage()
		r.lists(asRead, "")
		r.flip("films/c", 0, time.Hour)
		stage()
		r.lists(changed, "films/c")
	})
}

func TestAnEditOfASourceQueuesNoScrub(t *testing.T) {
	edit := func(r *rig) { r.flip("films/b", 0, time.Hour) }
	for name, c := range map[string]struct {
		do       func(r *rig, id string)
		isQueued bool
	}{
		"edited":  {do: func(r *rig, _ string) { edit(r) }},
		"deleted": {do: func(r *rig, _ string) { r.must(os.Remove(filepath.Join(r.dir, "films/b"))) }},
		"touched": {do: func(r *rig, _ string) { r.link("films/b") }, isQueued: true},
		"the same bytes under another mtime": {isQueued: true, do: func(r *rig, _ string) {
			r.must(os.Chtimes(filepath.Join(r.dir, "films/b"), time.Time{}, time.Unix(1e9, 0)))
		}},
		"seen missing": {isQueued: true, do: func(r *rig, _ string) {
			away := filepath.Join(r.torrents, "away")
			r.must(os.Rename(filepath.Join(r.dir, "films"), away))
			r.listed(false)
			r.must(os.Rename(away, filepath.Join(r.dir, "films")))
			edit(r)
		}},
		"also a copy": {isQueued: true, do: func(r *rig, id string) {
			r.must(r.Verified(r.t.Context(), r.hashed(id), nil))
			edit(r)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				r.ack.ScrubHours = "02:00-03:00 UTC"
				id := r.films()
				r.must(r.send(r.hashed(id)))
				r.scrubbed(id)
				r.lists(asRead, "")
				c.do(r, id)
				r.listed(false)
				tree := r.hashed(id)
				r.reads.Store(0)
				if r.listed(false).GetReadState() == asRead {
					r.t.Fatal("the difference is not listed")
				}
				r.after(3*time.Hour, id)
				if n := r.reads.Load(); n > 0 != c.isQueued {
					r.t.Fatalf("%d files were read", n)
				}
				r.must(r.send(tree))
				r.lists(asRead, "")
				r.reads.Store(0)
				if r.after(100*day, id); r.reads.Load() == 0 {
					r.t.Error("it is not scrubbed by age")
				}
			})
		})
	}
}

func TestRoutineListingsLetDisksSleep(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.films()
		r.scrubbed(id)
		r.lists(asRead, "")
		r.setHook(beneathtest.Always(beneath.OpStat, "films/a", syscall.EIO))
		if m := r.listed(true); m.ReadState != asRead {
			r.t.Errorf("within a day: %v", m)
		}
		r.after(day, id)
		if m := r.listed(true); m.ReadState != touched {
			r.t.Errorf("after a day: %v", m)
		}
	})
}

func TestAReadingHoldsForOneSelection(t *testing.T) {
	bubble(t, func(r *rig) {
		entries := []torrenttest.Entry{{Path: "a", Data: torrenttest.Bytes(1, 1<<14)}, {Path: "b", Data: torrenttest.Bytes(2, 1<<14)}}
		torrenttest.Lay(r.t, filepath.Join(r.dir, "pack"), entries)
		r.torrent(torrenttest.Options{Version: torrenttest.V1, Name: "pack"}, entries)
		sidecar := filepath.Join(r.torrents, "pack.torrent.json")
		selects := func(ranges string) { r.must(os.WriteFile(sidecar, []byte(`{"selected": `+ranges+`}`), 0o600)) }
		selects("[[0, 0]]")
		r.start()
		id := r.commit()
		if r.scrubbed(id).ReadAt == nil {
			r.t.Error("the scrub of a selection does not count")
		}
		r.lists(asRead, "")
		selects("[[1, 1]]") // of the same size
		if m := r.listed(true); m.GetReadState() != changed {
			r.t.Errorf("the reading of other files still holds: %v", m)
		}
		r.scrubbed(id)
		r.lists(asRead, "")
	})
}
