package e2e

import (
	"path"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
)

// stopRig has one resource at nas, and checks that a stop keeps it there.
type stopRig struct {
	*archiveRig
	had map[string]string
}

func newStopRig(t *testing.T) *stopRig {
	t.Parallel()
	r := &stopRig{archiveRig: newArchiveRig(t)}
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.nas.Put("content", "films/b/c", noise(2, 2000))
	r.had = listing(t, r.nas.Path("content", ""))
	return r
}

func retainedFor(seconds int) map[string]any {
	return map[string]any{"keep_free_bytes": 1, "trash_retention_seconds": seconds}
}

// move starts a move and returns its transfer.
func (r *stopRig) move(retention int) string {
	r.t.Helper()
	return r.run("films", map[string]any{"evict_after": true, "policies": retainedFor(retention)}).ID
}

// moveInBatch starts a batch of one move.
func (r *stopRig) moveInBatch(retention int) (path string) {
	r.t.Helper()
	r.resource(r.nas, "films")
	var b struct{ ID, State string }
	r.Do("POST", "/batches", map[string]any{"operation": "move", "source": r.nas.ID, "target": r.vault.ID, "select": map[string]any{"all": true},
		"policies": retainedFor(retention)}, 202, &b)
	path = "/batches/" + b.ID
	r.Do("GET", path+"?wait=60", nil, 200, &b)
	r.Do("POST", path+"/start", map[string]any{}, 200, nil)
	return path
}

const stopPolicy = "/archive/policies/keep"

func (r *stopRig) policyRule(giveUp map[string]any) map[string]any {
	return map[string]any{"source": r.nas.ID, "select": map[string]any{"all": true}, "copies": 1, "on": []any{map[string]any{"daemon": r.vault.ID}},
		"keep_free_bytes": 1, "give_up": giveUp}
}

// evictByPolicy copies the resource and enables a policy that evicts it.
func (r *stopRig) evictByPolicy(before func()) {
	r.t.Helper()
	r.await(r.run("films", map[string]any{"policies": map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}}).ID, "completed")
	r.rest()
	r.resource(r.vault, "films")
	before()
	r.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": r.policyRule(map[string]any{"retention_seconds": 3600})}, 201, nil)
	r.Do("POST", stopPolicy+"/enable", map[string]any{"revision": 1}, 200, nil)
}

// newest waits for a job of the operation, other than those named.
func (r *stopRig) newest(operation string, not ...string) string {
	r.t.Helper()
	var page struct{ Items []archiveJob }
	r.Eventually("a job of operation "+operation, func() bool {
		r.Do("GET", "/jobs?operation="+operation, nil, 200, &page)
		return len(page.Items) > 0 && !slices.Contains(not, page.Items[0].ID)
	})
	return page.Items[0].ID
}

func (r *stopRig) cancel(id string, status int, words string) {
	r.t.Helper()
	if got, body := r.Admin("POST", "/jobs/"+id+"/cancel", map[string]any{}); got != status || !strings.Contains(string(body), words) {
		r.t.Errorf("cancel: %d %.600s\nwant %d and %q", got, body, status, words)
	}
}

func (r *stopRig) noEvict() {
	r.t.Helper()
	if n := r.Count(`SELECT count(*) FROM archive_jobs WHERE operation = 3`); n > 0 {
		r.t.Fatal("an evict was created")
	}
}

// bothHaveIt checks that the copy was made and the source is as it was.
func (r *stopRig) bothHaveIt() {
	r.t.Helper()
	sameListing(r.t, listing(r.t, r.nas.Path("content", "")), r.had)
	sameListing(r.t, listing(r.t, r.vault.Path("content", "")), r.had)
	if left := trash(r.t, r.nas); len(left) > 0 {
		r.t.Errorf("left in the trash: %v", left)
	}
}

// purgeWaits ends the retention, and checks that the trash stays for the reason.
func (r *stopRig) purgeWaits(id, why, code, command string) {
	r.t.Helper()
	r.endRetention()
	r.awaitJob(id, "waiting because "+why, func(j archiveJob) bool { return j.Waiting != nil && strings.Contains(j.Waiting.Detail, why) })
	if n := len(trash(r.t, r.nas)); n != 2 {
		r.t.Errorf("%d files in the trash", n)
	}
	if _, list := r.Admin("GET", "/jobs?state=waiting", nil); !strings.Contains(string(list), `"reason":"`+code+`"`) {
		r.t.Errorf("the list lacks the reason %s: %s", code, list)
	}
	if _, job := r.Admin("GET", "/jobs/"+id, nil); strings.Contains(string(job), `"retry"`) {
		r.t.Errorf("a retry is offered: %s", job)
	}
	_, explanation := r.Admin("GET", "/jobs/"+id+"/explain", nil)
	for text, want := range map[string]bool{`"waits_for":"a person"`: true, "signalbox " + command: true, "signalbox jobs restore": true,
		"jobs retry": false, "will retry": false, "(unavailable)": false} {
		if strings.Contains(string(explanation), text) != want {
			r.t.Errorf("has %q: want %t: %s", text, want, explanation)
		}
	}
}

// TestLateCancelOfAMove cancels when the target has recorded its commit and the server does not know yet.
func TestLateCancelOfAMove(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for name, cancel := range map[string]func(r *stopRig, id string, g *gate){
		"twice": func(r *stopRig, id string, g *gate) {
			r.cancel(id, 200, "the source is not evicted")
			r.cancel(id, 409, "the source is not evicted")
			g.release()
		},
		"before a restart": func(r *stopRig, id string, g *gate) {
			r.cancel(id, 200, "the source is not evicted")
			r.restartWith(g.release)
		},
		"with the target down": func(r *stopRig, id string, g *gate) {
			r.vault.Signal()
			g.release()
			must(r.t, r.vault.Ended())
			r.cancel(id, 200, "the source is not evicted")
			r.restartWith(func() {})
			r.vault.Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newStopRig(t)
			g := r.vault.hold("commit: after the record")
			id := r.move(0)
			g.await()
			cancel(r, id, g)
			r.hurry(id, "completed")
			r.noEvict()
			r.bothHaveIt()
			r.explained(id, "too late for the copy", "the source is not evicted")
			if story := r.story(id); !strings.Contains(story, `"event":"evict_dropped"`) {
				t.Errorf("the story does not tell: %s", story)
			}
			r.cancel(id, 409, "the source is not evicted")
		})
	}
}

// TestCancelReachesTheEvictOfAMove cancels the transfer, or the evict, when the copy is complete.
func TestCancelReachesTheEvictOfAMove(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, point := range []string{"release: before the record", "release: after the record"} {
		for _, operation := range []string{"transfer", "evict"} {
			t.Run(operation+" at "+point, func(t *testing.T) {
				r := newStopRig(t)
				g := r.nas.hold(point)
				r.move(0)
				g.await()
				r.cancel(r.newest(operation), 200, "trash")
				g.release()
				r.hurry(r.newest("evict"), "cancelled")
				r.bothHaveIt()
			})
		}
	}
	t.Run("in the trash", func(t *testing.T) {
		r := newStopRig(t)
		id := r.move(3600)
		evict := r.awaitWait(r.newest("evict"), "retention").ID
		r.cancel(id, 200, evict)
		r.await(evict, "cancelled")
		r.bothHaveIt()
		r.cancel(id, 409, "the source is not evicted")
	})
	t.Run("purged", func(t *testing.T) {
		r := newStopRig(t)
		id := r.move(0)
		r.hurry(r.newest("evict"), "completed")
		r.cancel(id, 409, "has evicted the source")
	})
}

func TestStoppedBatchEvictsNothing(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	t.Run("cancelled during the copy", func(t *testing.T) {
		r := newStopRig(t)
		g := r.vault.hold("materialize: built")
		batch := r.moveInBatch(0)
		g.await()
		r.Do("POST", batch+"/cancel", map[string]any{}, 200, nil)
		r.restartWith(g.release)
		r.hurry(r.newest("transfer"), "completed")
		r.noEvict()
		r.bothHaveIt()
		r.Eventually("the item to end", func() bool {
			_, items := r.Admin("GET", batch+"/items?state=cancelled", nil)
			return strings.Contains(string(items), "the source was not evicted")
		})
	})
	t.Run("cancelled during the evict", func(t *testing.T) {
		r := newStopRig(t)
		g := r.nas.hold("release: after the record")
		batch := r.moveInBatch(0)
		g.await()
		r.Do("POST", batch+"/cancel", map[string]any{}, 200, nil)
		g.release()
		r.hurry(r.newest("evict"), "cancelled")
		r.bothHaveIt()
	})
	t.Run("paused", func(t *testing.T) {
		r := newStopRig(t)
		g := r.vault.hold("materialize: built")
		batch := r.moveInBatch(3600)
		g.await()
		r.Do("POST", batch+"/pause", map[string]any{}, 200, nil)
		g.release()
		evict := r.newest("evict")
		r.restartWith(func() {})
		if j := r.job(evict); j.State != "pending" {
			t.Fatalf("the evict of a paused batch is %s", j.State)
		}
		r.explained(evict, "its batch is paused")
		r.bothHaveIt()

		g = r.nas.hold("release: after the record")
		r.Do("POST", batch+"/resume", map[string]any{}, 200, nil)
		g.await()
		r.Do("POST", batch+"/pause", map[string]any{}, 200, nil)
		g.release()
		r.awaitWait(evict, "retention")
		r.purgeWaits(evict, "its batch is paused", "batch_paused", "batches resume "+path.Base(batch))
		r.Do("POST", batch+"/resume", map[string]any{}, 200, nil)
		r.hurry(evict, "completed")
	})
	t.Run("queue paused", func(t *testing.T) {
		r := newStopRig(t)
		r.moveInBatch(3600)
		evict := r.awaitWait(r.newest("evict"), "retention").ID
		r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
		r.purgeWaits(evict, "the queue is paused", "queue_paused", "batches resume --all")
		r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
		r.hurry(evict, "completed")
	})
}

func TestStoppedPolicyEvictsNothing(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	disable := func(r *stopRig) { r.Do("POST", stopPolicy+"/disable", map[string]any{}, 200, nil) }
	change := func(r *stopRig) { r.Do("PUT", stopPolicy, map[string]any{"rule": r.policyRule(nil)}, 200, nil) }
	remove := func(r *stopRig) { r.Do("DELETE", stopPolicy, nil, 204, nil) }
	inTrash := func(r *stopRig) string {
		r.evictByPolicy(func() {})
		return r.awaitWait(r.newest("evict"), "retention").ID
	}
	for name, stop := range map[string]func(*stopRig){"disabled": disable, "changed": change, "removed": remove} {
		t.Run(name+" during the evict", func(t *testing.T) {
			r := newStopRig(t)
			var g *gate
			r.evictByPolicy(func() { g = r.nas.hold("release: before the record") })
			g.await()
			stop(r)
			g.release()
			evict := r.newest("evict")
			r.awaitJob(evict, "stopped", func(j archiveJob) bool {
				return j.State == "cancelled" || j.Waiting != nil && j.Waiting.Reason == "retention"
			})
			r.bothHaveIt()
			if name == "disabled" { // nobody cancelled this evict itself, so it needs no `policies retry`
				r.Do("POST", stopPolicy+"/enable", map[string]any{"revision": 1}, 200, nil)
				r.resource(r.nas, "films")
				r.awaitWait(r.newest("evict", evict), "retention")
			}
		})
	}
	t.Run("disabled during the retention", func(t *testing.T) {
		r := newStopRig(t)
		evict := inTrash(r)
		disable(r)
		r.purgeWaits(evict, "policy keep is disabled", "policy_disabled", "policies enable")
		if _, plan := r.Admin("GET", stopPolicy+"/plan", nil); !strings.Contains(string(plan), "has 1 source in the trash") {
			t.Errorf("the dry run does not say what enabling deletes: %s", plan)
		}
		r.Do("POST", stopPolicy+"/enable", map[string]any{"revision": 1}, 200, nil)
		r.awaitWait(evict, "retention")
		if n := r.Count(`SELECT count(*) FROM archive_alerts WHERE job_no IS NOT NULL AND cleared_at IS NULL`); n != 0 {
			t.Errorf("%d alerts are open after the policy was enabled", n)
		}
		r.endRetention()
		r.hurry(evict, "completed")
	})
	t.Run("changed during the retention", func(t *testing.T) {
		r := newStopRig(t)
		evict := inTrash(r)
		change(r)
		r.Do("POST", stopPolicy+"/enable", map[string]any{"revision": 2}, 200, nil)
		r.endRetention()
		r.await(evict, "manual")
		r.explained(evict, "policy keep no longer evicts")
		r.restores(evict, r.had)
	})
	t.Run("removed during the retention", func(t *testing.T) {
		r := newStopRig(t)
		evict := inTrash(r)
		remove(r)
		r.endRetention()
		r.await(evict, "manual")
		r.explained(evict, "its policy was removed")
		r.resolve(evict, "resume")
		r.hurry(evict, "completed")
	})
}
