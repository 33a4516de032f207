package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
	"signalbox/transport/api/shape"
)

// TestArchiveSourceProperties has a source edited, emptied, overwritten and corrupted in a random order, under a policy that refreshes
// two copies. Edits must reach the copies unattended. Nothing else may, and each disaster must be reported until a user has dealt with it.
func TestArchiveSourceProperties(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	eachPropertySeed(t, 1, sweep.Length[uint64](1, 20), func(t *testing.T, seed uint64) {
		const files = 30
		r, rng := newSourceRig(t, 2, files), rand.New(rand.NewPCG(seed, 0))
		unused := rng.Perm(files)
		pick := func() string {
			name := fmt.Sprint(unused[0])
			unused = unused[1:]
			return name
		}
		rots := func(name string) (shape.Content, string) {
			return r.rots(name, func() {
				for _, also := range []func(){r.chmod, r.forgetDigests, func() { r.replaceWith(r.folder()) }, func() { r.edit(pick()) }} {
					if rng.IntN(2) == 0 {
						also()
					}
				}
			})
		}
		destroyed := func(disaster func()) {
			r.stops(disaster, func(_ shape.ContentPage, plan string) bool { return strings.Contains(plan, `"preview_id"`) })
			r.atOnce(func() { r.replaceWith(r.copies[0].Path("content", "photos")) })
		}
		events := []struct {
			name string
			run  func()
		}{
			{"edited", func() { r.atOnce(func() { r.edit(pick()) }) }},
			{"added to", func() { r.atOnce(func() { r.edit("new " + pick()) }) }},
			{"emptied", func() {
				destroyed(func() {
					must(t, os.RemoveAll(r.folder()))
					r.write("stray")
				})
			}},
			{"overwritten", func() {
				destroyed(func() {
					for _, i := range rng.Perm(files)[:files/2+rng.IntN(files/2+1)] {
						r.write(fmt.Sprint(i))
					}
				})
			}},
			{"corrupted", func() {
				c, _ := rots(pick())
				r.repair(c)
			}},
			{"retagged", func() {
				name := pick()
				c, bytes := rots(name)
				r.accept(c, name, bytes)
			}},
		}
		for _, i := range rng.Perm(len(events)) {
			t.Log("the source is " + events[i].name)
			events[i].run()
			r.converges()
		}
	})
}

func TestRotAtTheSourceStaysThere(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for name, also := range map[string]func(r *sourceRig){
		"after chmod":      (*sourceRig).chmod,
		"beside an edit":   func(r *sourceRig) { r.edit("1") },
		"on a new disk":    func(r *sourceRig) { r.replaceWith(r.folder()) },
		"without a record": (*sourceRig).forgetDigests,
	} {
		t.Run(name, func(t *testing.T) {
			if name != "without a record" {
				needs.Time(t)
			}
			t.Parallel()
			r := newSourceRig(t, 1, 12)
			c, _ := r.rots("0", func() { also(r) })
			r.repair(c)
			r.converges()

			c, bytes := r.rots("2", func() { also(r) })
			r.Do("POST", "/copies/"+c.Key+"/accept", map[string]any{"files": 2}, 409, nil)
			r.accept(c, "2", bytes)
			r.converges()
			r.listed("system_trouble", r.source.ID.String(), false)
			if r.Count(`SELECT count(*) FROM audit_log WHERE action = 'content.accept' AND result = 'success'`) != 1 {
				t.Error("the acceptance has no audit row")
			}
		})
	}
}

// forgetDigests leaves the stopped source as release 0.3.0 would have: without a record of what it has sent.
func (r *sourceRig) forgetDigests() {
	writeDaemon(r.t, r.source.machine, `DELETE FROM copies`)
	writeDaemon(r.t, r.source.machine, `DELETE FROM readings`)
}

func writeDaemon(t *testing.T, m *machine, statement string, args ...any) {
	t.Helper()
	db, err := daemon.OpenDatabase(t.Context(), m.ID, store.Options{Path: m.Path("state", "daemon.db"), Clock: clock.System()})
	must(t, err)
	must(t, db.Update(t.Context(), "test", func(tx *store.Tx) error {
		_, err := tx.Exec(statement, args...)
		return err
	}))
	must(t, db.Close())
}

func (r *archiveRig) refreshing(name string) archivePreview {
	r.t.Helper()
	return r.preview(r.transfer(name, map[string]any{"refresh": true, "policies": map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}}))
}

// Real bit rot moves no ctime, so the hash cache goes on giving the old digest.
func TestRotBehindTheHashCacheIsNotSent(t *testing.T) {
	// A copy reads the file. A link does not, so the target finds the rot.
	for method, words := range map[string]string{"copy": "films/a is corrupt at the source", "hardlink": "films/a does not have the SHA-256"} {
		t.Run(method, func(t *testing.T) { rotBehindTheHashCache(t, method, words) })
	}
}

func rotBehindTheHashCache(t *testing.T, method, words string) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	key := r.settles("films single", r.nas).Items[0].Key
	r.nas.Stop()
	r.rot(r.nas, "films/a")
	now, err := beneathtest.Open(t, r.nas.Path("content", "")).Lstat("films/a")
	must(t, err)
	writeDaemon(t, r.nas, `UPDATE hash_cache SET ctime_ns = ?`, now.CtimeNS)
	r.nas.Start()
	r.connectedAgain()

	staged := map[string]any{"policies": map[string]any{"keep_free_bytes": 1, "stage_methods": []string{method}}}
	r.fails(r.await(r.run("films", staged).ID, "failed"), "integrity_failure", words)
	r.rest()
	sameListing(t, listing(t, r.vault.Path("content", "")), map[string]string{})
	r.nas.clock.By(2 * time.Minute) // scrubs wait a minute after a step
	r.content("films", "corrupt", func(c shape.Content) bool { return c.Reason == "films/a is corrupt at nas" })
	if method == "copy" { // a link moves the ctime, as an edit does
		r.Do("POST", "/copies/"+key+"/accept", map[string]any{}, 409, nil)
	}
}

func TestRefreshStillReplacesRotInTheCopy(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.copied("films")
	r.content("films", "recorded", func(c shape.Content) bool { return c.Copies[1].Scrub != nil })
	r.rot(r.vault, "films/a")
	r.await(r.startJob(r.refreshing("films")).ID, "completed")
	sameListing(t, listing(t, r.vault.Path("content", "films")), listing(t, r.nas.Path("content", "films")))
	r.settles("films shared", r.nas, r.vault)
}

func TestContentOnlyInTheTrashOfARefresh(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	notified := r.listens()
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.nas.Put("content", "films/b", noise(2, 1000))
	r.copied("films")
	r.nas.Put("content", "films/a", noise(3, 10))
	r.await(r.startJob(r.refreshing("films")).ID, "completed")
	r.rest()
	key := r.settles("films shared", r.nas, r.vault).Items[0].Key
	had := listing(t, r.vault.Path("content", "films"))
	r.neverAlarmed()

	r.wipe(r.nas)
	r.nas.Put("content", "films/new", []byte("x"))
	job := r.await(r.startJob(r.refreshing("films")).ID, "completed").ID
	r.rest()
	var c shape.Content
	r.copiesNow(r.nas, r.vault)
	r.Do("GET", "/copies/"+key, nil, 200, &c)
	offered := slices.ContainsFunc(c.Absent, func(a shape.AbsentCopy) bool { return a.State == "trash" && *a.JobID == job })
	if c.Verdict != "lost" || !strings.Contains(c.Reason, "survives only in a trash") || !offered {
		t.Fatalf("after the refresh: %+v", c)
	}
	r.alarms(1, 0)
	if _, status := r.Admin("GET", "/status", nil); !strings.Contains(string(status), "signalbox jobs restore "+job) {
		t.Errorf("the status offers no restore: %s", status)
	}
	for _, moved := range []*appliancetest.Jump{r.clock, r.nas.clock, r.vault.clock} {
		moved.By(2 * time.Minute) // messages are collected for a while
	}
	notified("survives only in a trash")

	var undo archiveJob
	r.connectedAgain()
	r.Do("POST", "/jobs/"+job+"/restore", nil, 200, &undo)
	r.await(undo.ID, "completed")
	r.settles("films single, films single", r.nas, r.vault)
	r.alarms(0, 0)
	sameListing(t, listing(t, r.vault.Path("content", "films")), had)
}
