package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// content waits until the one piece of content of that name is as it should be.
func (r *archiveRig) content(name, what string, as func(shape.Content) bool) (c shape.Content) {
	r.t.Helper()
	r.Eventually(name+" "+what, func() bool {
		var page shape.ContentPage
		r.Do("GET", "/copies?text="+name, nil, 200, &page)
		i := slices.IndexFunc(page.Items, as)
		if i >= 0 {
			c = page.Items[i]
		}
		return i >= 0
	})
	return c
}

// copied makes a copy that shares no bytes, and waits until both are known.
func (r *archiveRig) copied(name string) (job string, c shape.Content) {
	r.t.Helper()
	j := r.await(r.run(name, map[string]any{"policies": map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}}).ID, "completed")
	r.rest()
	return j.ID, r.content(name, "twice", func(c shape.Content) bool { return len(c.Copies) == 2 })
}

// rot changes a byte of a file, and neither its size nor its time. It returns the new bytes.
func (r *archiveRig) rot(m *machine, name string) string {
	r.t.Helper()
	file := m.Path("content", name)
	was, err := os.Stat(file)
	must(r.t, err)
	data, err := os.ReadFile(file)
	must(r.t, err)
	data[0] ^= 1
	must(r.t, os.WriteFile(file, data, 0o644))
	must(r.t, os.Chtimes(file, time.Time{}, was.ModTime()))
	return string(data)
}

// foundRotten has the copy at vault scrubbed, which must find the file.
func (r *archiveRig) foundRotten(c shape.Content, file string) shape.Content {
	r.t.Helper()
	r.Do("POST", "/copies/"+c.Key+"/scrub", map[string]any{"daemon": r.vault.ID}, 202, nil)
	return r.content(c.Name, "rotten", func(c shape.Content) bool {
		return c.Reason == file+" is corrupt at vault" && !c.Copies[len(c.Copies)-1].Scrub.Running
	})
}

func (r *archiveRig) mendPreview(c shape.Content) (p archivePreview) {
	r.t.Helper()
	r.Do("POST", "/copies/"+c.Key+"/mend", map[string]any{}, 202, &p)
	r.Eventually("the preview", func() bool {
		_, body := r.Admin("GET", "/job-previews/"+p.ID+"?wait=30", nil)
		decodeInto(r.t, body, &p)
		return p.State != "running"
	})
	return p
}

func TestArchiveRotIsToldAndMended(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := torrentRig(t, true)
	told := r.listens()
	entries := []torrenttest.Entry{{Path: "a", Data: noise(1, 40_000)}, {Path: "b/c", Data: noise(2, 50_001)}, {Path: "d", Data: noise(3, 100)}}
	torrenttest.Lay(t, r.nas.Path("content", "films"), entries)
	r.torrent(torrenttest.Options{Version: torrenttest.V1, Name: "pack"}, entries...)
	r.torrent(torrenttest.Options{Version: torrenttest.Hybrid, Name: "hybrid"}, entries...)
	for _, name := range []string{"films", "pack", "hybrid"} {
		job, c := r.copied(name)
		if p, x := c.Pairs[0], c.Copies[1]; c.Verdict != "shared" || p.SharesBytes != "no" || p.SharesDisk != "yes" || !x.Complete || x.ReadByJob == nil ||
			*x.ReadByJob != job || c.Copies[0].ReadAt != nil {
			t.Fatalf("after the copy: %+v", c)
		}
		r.Do("POST", "/copies/"+c.Key+"/mend", map[string]any{}, 409, nil)
		want := listing(t, r.vault.Path("content", name))
		hashAndList := func() {
			inventory := "/daemons/" + r.vault.ID.String() + "/inventory"
			r.Do("POST", inventory, map[string]any{"scope": "content_tree", "resource": c.Copies[1].ResourceID}, 200, nil)
			r.Do("POST", inventory, map[string]any{"scope": "resources"}, 200, nil)
		}
		if name == "hybrid" {
			hashAndList()
		}
		rotten := r.rot(r.vault, name+"/b/c")
		c = r.foundRotten(c, name+"/b/c")
		if name == "hybrid" { // once its daemon has hashed the torrent again, it lists it as incomplete
			listed := r.content(name, "incomplete", func(c shape.Content) bool {
				hashAndList()
				return len(c.Absent) > 0
			})
			if listed.Reason != c.Reason {
				t.Errorf("no file is missing, but: %s", listed.Reason)
			}
		}
		found := c.Copies[1].Scrub.EndedAt.Std()
		r.clock.By(2 * time.Minute) // messages are collected for a while
		r.vault.clock.By(2 * time.Minute)
		told("corrupt files", r.vault.ID.String())
		r.listed("system_trouble", r.vault.ID.String(), true)
		if _, status := r.Admin("GET", "/status", nil); !strings.Contains(string(status), name+"/b/c is corrupt") {
			t.Errorf("the status does not name the file: %s", status)
		}
		if n := r.Metric("signalbox_archive_rotten_copies"); n != 1 {
			t.Errorf("%v rotten copies are counted", n)
		}
		r.refused(r.preview(r.evict(job, name, nil)), "integrity_failure", name+"/b/c", "copies repair")

		p := r.mendPreview(c)
		if r.Count("SELECT count(*) FROM audit_log WHERE action = 'preview.create' AND target_id = ?", p.ID) != 1 {
			t.Errorf("the preview of the mend has no audit row")
		}
		if p.Summary["transfer"] != 1.0 {
			t.Errorf("%s: %+v %+v", name, p, p.Error)
		}
		mend := r.await(r.startJob(p).ID, "completed")
		r.content(name, "mended and read back", func(c shape.Content) bool {
			x := c.Copies[len(c.Copies)-1]
			return c.Verdict == "shared" && len(c.Copies) == 2 && c.Pairs[0].SharesBytes == "no" && x.ReadAt != nil &&
				x.ReadAt.Std().After(found)
		})
		r.listed("system_trouble", r.vault.ID.String(), false)
		r.rest()
		sameListing(t, listing(t, r.vault.Path("content", name)), want)
		if kept, err := os.ReadFile(r.vault.Path("content", ".archive-control/trash/"+mend.ID+"/"+name+"/b/c")); err != nil || string(kept) != rotten {
			t.Errorf("%s: the rotten file is not in the trash: %v", name, err)
		}
		r.explained(mend.ID, "a scrub found corrupt at vault")
	}
	r.Eventually("the metrics", func() bool {
		return r.Metric(`signalbox_archive_scrubs_total{result="rotten"}`) == 3 && r.Metric("signalbox_archive_rotten_copies") == 0
	})
}

// TestRotIsMendedInTorrentClients mends a whole torrent and one with a selection in each client, while they seed.
func TestRotIsMendedInTorrentClients(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r := newClientRig(t)
	q, tr := r.mocked("q", "qbittorrent 5.0.4"), r.mocked("t", "transmission 4.0.6")
	r.startAll()
	for i, unwanted := range [][]int{nil, nil, {1}, {1}} {
		from, to, name := q, tr, fmt.Sprint("pack", i)
		if i%2 == 1 {
			from, to = tr, q
		}
		r.between(from, to)
		p := r.seed(from, name, torrenttest.V1, clienttest.Torrent{Unwanted: unwanted})
		r.await(r.startJob(r.copying(name, nil)).ID, "completed")
		r.rest()
		c := r.content(name, "twice", func(c shape.Content) bool { return len(c.Copies) == 2 })
		resting := func(c shape.Content) bool {
			return !slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.Scrub != nil && x.Scrub.Running })
		}
		file := name + "/" + p.entries[0].Path
		r.rot(to.machine, file)
		if i == 1 || i == 2 { // somebody has written into it
			must(t, os.Chtimes(to.Path("content", file), time.Time{}, time.Now().Add(-time.Minute)))
		}
		r.Do("POST", "/copies/"+c.Key+"/scrub", map[string]any{"daemon": to.ID}, 202, nil)
		r.content(name, "rotten", func(c shape.Content) bool { return c.Verdict == "rotten" && resting(c) })
		preview := r.mendPreview(c)
		r.warns(preview, "would be lost", false)
		r.await(r.startJob(preview).ID, "completed")
		r.content(name, "mended", func(c shape.Content) bool { return c.Verdict != "rotten" && resting(c) })
		r.rest()
		r.intact(to, p)
		r.holds(to, torrentState{Name: name, Labels: []string{}, PartialSelection: unwanted != nil})
	}
}

func TestArchiveMendChangesNothingElse(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.nas.Put("content", "films/b", noise(2, 1000))
	_, c := r.copied("films")
	r.rot(r.vault, "films/a")
	r.vault.Put("content", "films/b", []byte("edited"))
	r.vault.Put("content", "films/new", []byte("added"))
	c = r.foundRotten(c, "films/a")

	r.rot(r.nas, "films/a")
	r.refused(r.mendPreview(c), "integrity_failure", "nas does not have", "films/a")
	r.rot(r.nas, "films/a")

	file := r.vault.Path("content", "films/a")
	was, err := os.Stat(file)
	must(t, err)
	r.vault.Put("content", "films/a", noise(3, 1001))
	r.refused(r.mendPreview(c), "stale_fingerprint", "films/a", "after it was found corrupt")
	r.vault.Put("content", "films/a", noise(3, 1000))
	must(t, os.Chtimes(file, time.Time{}, time.Now().Add(time.Hour)))
	r.refused(r.mendPreview(c), "stale_fingerprint", "films/a", "after it was found corrupt")
	must(t, os.Chtimes(file, time.Time{}, was.ModTime()))

	r.await(r.startJob(r.mendPreview(c)).ID, "completed")
	sameListing(t, listing(t, r.vault.Path("content", "films")), map[string]string{"a": string(noise(1, 1000)), "b": "edited", "new": "added"})
}

func TestArchiveRottenCopyStopsThePurge(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	id, had := r.givenUp(nil)
	c := r.content("films", "at vault alone", func(c shape.Content) bool { return c.Reason == "only vault has a copy" })
	r.rot(r.vault, "films/a")
	r.foundRotten(c, "films/a")
	r.rot(r.vault, "films/a") // so that nothing but the finding stands in the way
	r.Do("POST", "/copies/"+c.Key+"/mend", map[string]any{}, 409, nil)
	r.endRetention()
	r.hurry(id, "manual")
	r.explained(id, "a scrub found", "films/a", "the trash may hold the last one")
	r.restores(id, had)
	r.content("films", "back at nas", func(c shape.Content) bool { return len(c.Copies) == 2 })
}

func TestArchiveLinkedCopiesAndOldJobs(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.await(r.run("films", nil).ID, "completed")
	linked := func(c shape.Content) bool {
		return strings.Contains(c.Reason, "share their bytes") && c.Independent == 1 && c.Copies[1].ReadByJob != nil
	}
	r.content("films", "linked", linked)
	r.rest()
	r.vault.Stop()
	r.restartWith(func() { r.Write("DELETE FROM archive_copies") })
	c := r.content("films", "linked, by what the job left", linked)
	for path, want := range map[string]int{"/copies?verdict=fine": 422, "/copies?cursor=%21": 422, "/copies?max_age_seconds=0": 422,
		"/copies/tree:00": 404, fmt.Sprint("/copies/", c.Key): 200} {
		r.Do("GET", path, nil, want, nil)
	}
}
