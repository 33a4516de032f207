package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/config"
	"signalbox/store"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// safeRig has a torrent that is safe at two holders. No scrub runs before scrubsBegin.
type safeRig struct {
	*clientRig
	from, to   *holder
	pack       pack
	transferID string
}

// beforeScrubHours is a control whose hours for scrubs begin in twenty minutes.
func beforeScrubHours(t *testing.T) *clientRig {
	now := time.Now().UTC()
	hours := now.Add(20*time.Minute).Format("15:04") + "-" + now.Add(10*time.Hour).Format("15:04") + " UTC"
	return &clientRig{archiveRig: newArchiveRig(t, configure(func(c *config.Config) { c.Archive.ScrubHours = hours })), routes: map[[2]*holder]string{}}
}

// holding is what holds the content at the two ends.
type holding string

const (
	inClients      holding = "in clients"
	inRealClients  holding = "in real clients"
	toADirectory   holding = "from a client to a directory"
	withoutTorrent holding = "without a torrent"
)

// twoDisks starts two holders that count as being on different disks.
func twoDisks(t *testing.T, kind holding, prepare ...func(*holder)) *safeRig {
	r := &safeRig{clientRig: beforeScrubHours(t)}
	switch kind {
	case inClients:
		r.from, r.to = r.mocked("from", "transmission 4.0.6"), r.mocked("to", "qbittorrent 5.0.4")
	case inRealClients:
		installed := func(kind string) func(*machine) *clienttest.Program {
			return func(m *machine) *clienttest.Program {
				return clienttest.Real(t, kind, clienttest.Options{Downloads: m.Path("content", "")})
			}
		}
		r.from, r.to = r.holder("from", installed(clienttest.Transmission)), r.holder("to", installed(clienttest.QBittorrent))
	case toADirectory:
		r.from, r.to = r.mocked("from", "transmission 4.0.6"), r.holder("to", nil)
	default:
		r.from, r.to = r.holder("from", nil), r.holder("to", nil)
	}
	return r.startOnTwoDisks(prepare...)
}

func (r *safeRig) startOnTwoDisks(prepare ...func(*holder)) *safeRig {
	r.to.Options.Dialer = mounting{r.to.Options.Dialer}
	for _, h := range r.holders {
		h.Config.Roots[0].Disk = h.Name
		for _, p := range prepare {
			p(h)
		}
	}
	r.startAll()
	r.between(r.from, r.to)
	return r
}

func newSafeRig(t *testing.T, kind holding, prepare ...func(*holder)) *safeRig {
	r := twoDisks(t, kind, prepare...)
	if kind != withoutTorrent {
		r.pack = r.seed(r.from, "pack", torrenttest.V1, clienttest.Torrent{})
	} else {
		r.from.Put("content", "pack/a", noise(1, 1000))
		r.from.Put("content", "pack/c", noise(2, 30_000))
	}
	r.transferID = r.await(r.startJob(r.copying("pack", nil)).ID, "completed").ID
	r.rest()
	r.becomes("safe [ ]")
	return r
}

// now refreshes, and returns the verdict with how the files of each copy have changed since they were read, and its reason.
func (r *safeRig) now() (state, reason string) {
	r.t.Helper()
	r.copiesNow(r.from.machine, r.to.machine)
	var page struct {
		Items []struct {
			Verdict, Reason string
			Copies          []struct {
				SinceRead string `json:"since_read"`
			}
		}
	}
	_, body := r.Admin("GET", "/copies", nil)
	must(r.t, json.Unmarshal(body, &page))
	if len(page.Items) != 1 {
		return fmt.Sprint(len(page.Items), " pieces of content"), ""
	}
	var since []string
	for _, x := range page.Items[0].Copies {
		since = append(since, x.SinceRead)
	}
	return fmt.Sprint(page.Items[0].Verdict, " ", since), page.Items[0].Reason
}

func (r *safeRig) is(want string, words ...string) {
	r.t.Helper()
	got, reason := r.now()
	if got != want || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(reason, w) }) {
		r.t.Fatalf("got %s: %s\nwant %s: %q", got, reason, want, words)
	}
}

func (r *safeRig) becomes(want string) {
	r.t.Helper()
	last := ""
	r.Eventually(want, func() bool {
		got, reason := r.now()
		if got != last {
			r.t.Log(got, reason)
		}
		last = got
		return got == want
	})
}

func (r *safeRig) scrubsBegin() {
	r.clock.By(21 * time.Minute)
	for _, h := range r.holders {
		h.clock.By(21 * time.Minute)
		h.wire.CutAll()
	}
	for _, h := range r.holders {
		r.Eventually("daemon "+h.Name+" to answer", func() bool {
			status, _ := r.Admin("POST", "/daemons/"+h.ID.String()+"/inventory", map[string]any{"scope": "storage"})
			return status == 200
		})
	}
}

// overwrite writes into a file in place, and keeps its size.
func (r *safeRig) overwrite(h *holder) {
	f, err := os.OpenFile(h.Path("content", "pack/c"), os.O_WRONLY, 0)
	must(r.t, err)
	_, err = f.WriteAt([]byte("tagged at "+h.Name), 20_000)
	must(r.t, err)
	must(r.t, f.Close())
}

func (r *safeRig) link(h *holder, name string) {
	must(r.t, os.Link(h.Path("content", "pack/c"), h.Path("", name)))
}

func (r *safeRig) removeTorrent(h *holder) {
	torrent, _ := h.program.Torrent(r.t, r.pack.hash)
	must(r.t, h.program.Driver.Remove(r.t.Context(), torrent.Handle))
	r.Eventually("the client to remove it", func() bool {
		_, there := h.program.Torrent(r.t, r.pack.hash)
		return !there
	})
}

// addUnchecked has a qBittorrent take the torrent as complete, and waits until it does.
func (r *safeRig) addUnchecked(h *holder, dir string) {
	h.program.Do(r.t, "torrents/add", map[string]any{"savepath": dir, "skip_checking": "true",
		"torrents": clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "pack"}, r.pack.entries)})
	h.program.Await(r.t, r.pack.hash, func(t torrents.Torrent) bool { return t.Complete && t.Activity != torrents.Checking })
}

func TestOverwrittenTorrentsAreNotSafe(t *testing.T) { overwrittenTorrents(t, inClients) }

func overwrittenTorrents(t *testing.T, kind holding) {
	t.Parallel()
	r := newSafeRig(t, kind)
	r.overwrite(r.from)
	r.is("unproven [changed ]", "pack/c", "from")
	r.overwrite(r.to)
	r.is("unread [changed changed]", "pack/c")
	r.to.Stop()
	r.to.Start()
	r.scrubsBegin()
	r.Eventually("the scrubs that nobody asked for", func() bool {
		return r.Count(`SELECT count(*) FROM archive_copies WHERE rotten_since IS NOT NULL`) == 2
	})
}

func TestATorrentThatIsAddedAgainIsNotSafe(t *testing.T) { torrentAddedAgain(t, inClients) }

func torrentAddedAgain(t *testing.T, kind holding) {
	t.Parallel()
	for _, seenMissing := range []bool{false, true} {
		t.Run(fmt.Sprint("seen missing ", seenMissing), func(t *testing.T) {
			t.Parallel()
			r := newSafeRig(t, kind)
			was, _ := r.to.program.Torrent(t, r.pack.hash)
			if r.removeTorrent(r.to); seenMissing {
				r.is("single []")
			} else {
				must(t, os.RemoveAll(r.to.Path("content", "pack")))
				for _, e := range r.pack.entries {
					r.to.Put("content", "pack/"+e.Path, make([]byte, len(e.Data)))
				}
			}
			r.addUnchecked(r.to, was.Dir)
			r.becomes("unread [ changed]")
			if r.scrubsBegin(); seenMissing {
				r.becomes("safe [ ]")
			} else {
				r.becomes("rotten [ changed]")
			}
		})
	}
}

func TestANewMtimeEndsAVerificationAndANewLinkDoesNot(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, kind := range []holding{inClients, toADirectory, withoutTorrent} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			r := newSafeRig(t, kind)
			r.to.Stop() // as for a remount
			r.link(r.to, "library")
			r.to.Start()
			r.is("safe [ touched]")

			file := r.to.Path("content", "pack/c")
			was, err := os.Stat(file)
			must(t, err)
			must(t, os.Chtimes(file, time.Time{}, was.ModTime().Add(-time.Hour)))
			r.becomes("unread [ changed]")
			must(t, os.Chtimes(file, time.Time{}, was.ModTime()))
			r.becomes("unread [ changed]") // only a new reading undoes it
			r.scrubsBegin()
			r.content("pack", "safe without a refresh", func(c shape.Content) bool { return c.Verdict == "safe" })
			r.is("safe [ ]")
		})
	}
}

func TestAFileThatItsClientRenamesRaisesNoAlarm(t *testing.T) {
	t.Parallel()
	r := newSafeRig(t, inClients)
	r.to.program.Do(t, "torrents/renameFile", map[string]any{"hash": r.pack.hash, "oldPath": "pack/c", "newPath": "pack/renamed"})
	r.Eventually("the new name", func() bool { return r.to.program.Files(t, r.pack.hash)[2].Path == "pack/renamed" })
	r.is("safe [ touched]")
	r.scrubsBegin()
	r.becomes("safe [ ]")
}

func TestATorrentThatIsAddedAgainElsewhereIsNotSafe(t *testing.T) {
	t.Parallel()
	r := newSafeRig(t, inClients)
	r.removeTorrent(r.to)
	for _, e := range r.pack.entries { // the files that were read stay where they are
		r.to.Put("content", "elsewhere/pack/"+e.Path, make([]byte, len(e.Data)))
	}
	r.addUnchecked(r.to, "/downloads/elsewhere")
	r.becomes("unread [ changed]")
}

func TestOverwrittenDirectoriesAreNotSafe(t *testing.T) {
	t.Parallel()
	r := newSafeRig(t, withoutTorrent)
	for _, h := range r.holders {
		h.Put("content", "pack/c", noise(3, 30_000))
	}
	r.becomes("unread [ changed]")
}

// A job links files at the source, on their way and into their place, and removes its links after the commit.
func TestAJobsOwnLinksTouchNoCopy(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, methods := range [][2]string{{"copy", "hardlink"}, {"copy", "rename"}, {"copy", "copy"}, {"hardlink", "rename"}} {
		t.Run(fmt.Sprint(methods), func(t *testing.T) {
			t.Parallel()
			r := twoDisks(t, inClients)
			r.seed(r.from, "pack", torrenttest.V1, clienttest.Torrent{})
			if methods[1] == "rename" { // what comes over the network has no other name
				var route struct{ ID string }
				r.Do("POST", "/routes", map[string]any{"name": "relayed", "kind": "relayed", "source": r.from.ID, "target": r.to.ID,
					"source_root": "from-outbox", "target_root": "to-receive"}, 201, &route)
				r.routes[[2]*holder{r.from, r.to}] = route.ID
				r.between(r.from, r.to)
			}
			p := r.copying("pack", map[string]any{"stage_methods": methods[:1], "materialize_methods": methods[1:]})
			r.await(r.startJob(p).ID, "completed")
			r.rest()
			r.is("safe [ ]")
		})
	}
}

func TestATouchedCopyJustifiesNoEvict(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	t.Run("by policy", func(t *testing.T) {
		t.Parallel()
		r := newSafeRig(t, inClients)
		r.link(r.to, "library")
		const path = "/archive/policies/keep"
		r.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": map[string]any{"source": r.from.ID, "select": map[string]any{"all": true},
			"copies": 1, "on": []any{map[string]any{"daemon": r.to.ID}}, "give_up": map[string]any{}}}, 201, nil)
		r.Do("POST", path+"/enable", map[string]any{"revision": 1}, 200, nil)
		const jobs = `SELECT count(*) FROM archive_jobs`
		r.Eventually("the policy to wait", func() bool {
			_, plan := r.Admin("GET", path+"/plan", nil)
			return strings.Contains(string(plan), "until the copy at to has been read again") || r.Count(jobs) > 1
		})
		if r.Count(jobs) > 1 {
			t.Fatal("the source is evicted")
		}
		r.scrubsBegin()
		r.Eventually("the eviction", func() bool {
			r.Do("POST", path+"/retry", map[string]any{}, 200, nil)
			return r.Count(jobs+` WHERE operation = 3`) == 1
		})
	})
	t.Run("by hand", func(t *testing.T) {
		t.Parallel()
		r := newSafeRig(t, inClients)
		r.link(r.to, "library")
		r.is("safe [ touched]")
		id := r.awaitWait(r.startJob(r.preview(r.evict(r.transferID, "pack", map[string]any{"policies": map[string]any{"trash_retention_seconds": 60}}))).ID, "retention").ID
		r.is("single []") // the eviction has read it again

		r.rot(r.to.machine, "pack/c") // as a tagger that keeps the mtime
		r.from.clock.By(2 * time.Minute)
		r.clock.By(2 * time.Minute)
		r.awaitJob(id, "to wait for the reading", func(j archiveJob) bool {
			return j.State == "completed" || j.Waiting != nil && strings.Contains(j.Waiting.Detail, "read again")
		})
		if len(trash(t, r.from.machine)) == 0 {
			t.Fatal("the last good copy is purged")
		}
		r.scrubsBegin()
		r.hurry(id, "manual")
	})
}

// forgetReadings makes a daemon's database what an upgrade leaves of one from before readings were recorded.
func (r *safeRig) forgetReadings(h *holder) {
	h.Stop()
	db, err := daemon.OpenDatabase(r.t.Context(), h.ID, store.Options{Path: h.database(), Clock: h.clock})
	must(r.t, err)
	must(r.t, db.Update(r.t.Context(), "test", func(tx *store.Tx) error {
		res, err := tx.Exec(`DELETE FROM readings`)
		if err == nil && res.RowsAffected() == 0 {
			r.t.Errorf("daemon %s had no reading", h.Name)
		}
		return err
	}))
	must(r.t, db.Close())
	h.Start()
}

func TestEarlierVerificationsAreJudgedByMtime(t *testing.T) {
	t.Parallel()
	r := newSafeRig(t, inClients)
	for _, h := range r.holders {
		r.forgetReadings(h)
		r.link(h, "library")
	}
	r.from.Put("content", "pack/subtitles", noise(1, 100))
	r.is("safe [ ]")
	r.overwrite(r.from)
	r.is("unproven [changed ]")
	r.overwrite(r.to)
	r.is("unread [changed changed]")
	r.scrubsBegin()
	r.becomes("rotten [changed changed]")
}
