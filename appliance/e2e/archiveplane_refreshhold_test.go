package e2e

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

// mirrorRig has a folder of 20 papers, which a policy has copied and refreshes.
type mirrorRig struct{ *safeRig }

func newMirrorRig(t *testing.T, copies int) mirrorRig {
	needs.WholeSuite(t)
	t.Parallel()
	r := mirrorRig{&safeRig{clientRig: newClientRig(t)}}
	r.from, r.to = r.holder("from", nil), r.holder("to", nil)
	third := r.holder("third", nil)
	r.to.Options.Dialer, third.Options.Dialer = mounting{r.to.Options.Dialer}, mounting{mounting{third.Options.Dialer}} // three devices
	for _, h := range r.holders {
		h.Config.Roots[0].Disk = h.Name
	}
	r.write(0, 20, "original")
	r.startAll()
	r.between(r.from, third)
	r.between(r.from, r.to)
	r.enable(r.keepTwo(func(rule *shape.PolicyRule) {
		rule.Copies, rule.Refresh = copies, true
		rule.RefreshLimitPercent = 30 // the default is lenient with so small a folder
		rule.To = append(rule.To, shape.PolicyPlace{Daemon: shape.UUID(third.ID.String())})
	}))
	r.mirrored()
	return r
}

func (r mirrorRig) write(from, to int, text string) {
	for i := from; i < to; i++ {
		r.from.Put("content", fmt.Sprint("papers/", i), []byte(fmt.Sprint(text, i)))
	}
}

// edit changes the source while the queue is paused, so that no refresh sees half of the change.
func (r mirrorRig) edit(from, to int, text string) {
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.write(from, to, text)
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
}

func (r mirrorRig) papers(h *holder) map[string]string {
	return listing(r.t, h.Path("content", "papers"))
}

func (r mirrorRig) mirrored() {
	r.t.Helper()
	r.plans("papers met")
	r.rest()
	sameListing(r.t, r.papers(r.to), r.papers(r.from))
}

// heldFor waits until so many refreshes are held for a reason, and returns their previews.
func (r mirrorRig) heldFor(copies int, why string) (previews []string) {
	r.t.Helper()
	r.Eventually("a hold because "+why, func() bool {
		var plan struct {
			Items []struct {
				Content, Verdict, Why string
				Step                  *shape.PolicyStep
				Held                  []map[string]string
			}
		}
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
		previews = nil
		for _, d := range plan.Items {
			if d.Verdict == "met" {
				r.t.Fatalf("the policy is met: %s", d.Why)
			}
			for _, h := range d.Held {
				if d.Content != "" && d.Step == nil && strings.Contains(h["why"], why) {
					previews = append(previews, h["preview_id"])
				}
			}
		}
		return len(previews) == copies
	})
	return previews
}

func (r mirrorRig) approve(previews []string, status int) {
	r.t.Helper()
	r.Do("POST", keepPolicy+"/approve", map[string]any{"previews": previews}, status, nil)
}

// nextWeek has the daemons connect afresh, because the server takes them for offline after the jump.
func (r mirrorRig) nextWeek() {
	for _, h := range r.holders {
		h.Stop()
	}
	r.clock.By(8 * 24 * time.Hour)
	r.Eventually("the daemons to be offline", func() bool { return r.Count(`SELECT count(*) FROM daemons WHERE online`) == 0 })
	for _, h := range r.holders {
		h.Start()
	}
}

func (r mirrorRig) lastJob() string {
	var jobs shape.Page[shape.Job]
	r.Do("GET", "/jobs?state=completed", nil, 200, &jobs)
	return jobs.Items[0].ID
}

func TestRefreshFromAReplacedDiskIsHeld(t *testing.T) {
	r := newMirrorRig(t, 3)
	hook := newHook(t)
	var channel struct{ ID string }
	r.Do("POST", "/projects/default/notifications/channels",
		map[string]any{"name": "ops", "kind": "webhook", "settings": map[string]any{"url": hook.URL}}, 201, &channel)
	r.Do("POST", "/projects/default/notifications/rules",
		map[string]any{"name": "trouble", "trigger": "system_trouble", "channels": []string{channel.ID}}, 201, nil)
	had := r.papers(r.to)

	r.from.Stop()
	must(t, os.RemoveAll(r.from.Path("content", "")))
	r.write(20, 21, "")
	_, err := daemonhost.Accept(r.from.Config, "from-content", false)
	must(t, err)
	r.from.Start()
	r.Eventually("the new disk to be listed", func() bool {
		r.Admin("POST", keepPolicy+"/dry-run", nil)
		return slices.ContainsFunc(r.copiesNow().Items, func(c shape.Content) bool { return c.Bytes == 2 })
	})
	previews := r.heldFor(2, "root was accepted anew")
	for _, h := range r.holders[1:] {
		sameListing(t, r.papers(h), had)
	}
	var preview shape.Preview
	r.Do("GET", "/job-previews/"+previews[0], nil, 200, &preview)
	if s := preview.Summary.Refresh; s.Gone != 20 || s.New != 1 {
		t.Errorf("the preview has %+v", s)
	}
	if slices.ContainsFunc(r.copiesNow().Items, func(c shape.Content) bool { return c.Bytes == 2 && c.Verdict != "single" }) {
		t.Errorf("verdicts: %s", verdicts(r.copiesNow()))
	}
	r.Eventually("the status", func() bool { return r.statusSays("accepted anew") })
	r.Eventually("the notification", func() bool { return strings.Contains(fmt.Sprint(hook.accepted()), "has held a refresh") })

	r.approve(previews, 200)
	r.mirrored()
	r.edit(21, 22, "the new disk is trusted now")
	r.mirrored()
}

func TestRefreshOfATruncatedFileIsHeld(t *testing.T) {
	r := newMirrorRig(t, 2)
	had := r.papers(r.to)
	path := r.from.Path("content", "papers/7")
	before, err := os.Stat(path)
	must(t, err)
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	must(t, os.Truncate(path, 0))
	must(t, os.Chtimes(path, before.ModTime(), before.ModTime()))
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
	previews := r.heldFor(1, `"papers/7" has shrunk`)
	sameListing(t, r.papers(r.to), had)

	r.approve(previews, 200)
	r.mirrored()
	r.edit(8, 9, "short") // an ordinary edit may shrink a file
	r.mirrored()
}

func TestRefreshOfAnOverwrittenSourceIsHeld(t *testing.T) {
	needs.Time(t)
	r := newMirrorRig(t, 2)
	had := r.papers(r.to)
	r.edit(0, 20, "encrypted")
	stale := r.heldFor(1, "20 of 20 files")
	r.Do("POST", keepPolicy+"/retry", map[string]any{}, 200, nil)
	r.heldFor(1, "20 of 20 files")
	r.approve(stale, 409)
	r.approve([]string{}, 422)
	sameListing(t, r.papers(r.to), had)
	if spare := listing(t, r.holders[2].Path("content", "")); len(spare) > 0 {
		t.Errorf("the damage was copied to a spare machine: %v", spare)
	}

	r.edit(0, 20, "original")
	r.mirrored()
	r.Eventually("the hold to end", func() bool { return r.Count(`SELECT count(*) FROM archive_held_refreshes`) == 0 })

	r.edit(0, 8, "rewritten")
	previews := r.heldFor(1, "8 of 20 files")
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.approve(previews, 200)
	r.edit(8, 20, "encrypted")
	r.heldFor(1, "beyond what was approved")
	sameListing(t, r.papers(r.to), had)
}

func TestRefreshesAddUp(t *testing.T) {
	needs.Time(t)
	r := newMirrorRig(t, 2)
	for _, day := range []string{"on Monday", "on Tuesday"} {
		r.edit(0, 4, day)
		r.mirrored()
	}
	r.edit(4, 8, "encrypted")
	r.heldFor(1, "8 of 20 files")
	r.nextWeek()
	r.edit(8, 9, "encrypted")
	r.approve(r.heldFor(1, "9 of 20 files"), 200)
	r.mirrored()

	r.edit(9, 14, "after the approval")
	r.mirrored()
	r.nextWeek()
	r.edit(14, 19, "a week later")
	r.mirrored()
}

// weeksWithoutThird edits half of the papers in two ordinary weeks, which the third copy misses.
func (r mirrorRig) weeksWithoutThird() (third *holder) {
	third = r.holders[2]
	third.Stop()
	r.holders = r.holders[:2]
	r.nextWeek()
	for week := range 2 {
		r.edit(5*week, 5*week+5, "an edit")
		r.Eventually("the refresh", func() bool {
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
			return r.Count(`SELECT count(*) FROM archive_batch_items WHERE state = 'done'`) == 3+week
		})
		r.nextWeek()
	}
	return third
}

func TestACopyThatWasAwayCatchesUpWithoutApproval(t *testing.T) {
	needs.Time(t)
	r := newMirrorRig(t, 3)
	third := r.weeksWithoutThird()
	third.Start()
	r.mirrored()
	r.edit(10, 11, "the catch-up does not count against this edit")
	r.mirrored()
	sameListing(t, r.papers(third), r.papers(r.from))
}

func TestACopyThatWasAwayIsNotOverwritten(t *testing.T) {
	needs.Time(t)
	r := newMirrorRig(t, 3)
	third := r.weeksWithoutThird()
	had := r.papers(third)
	r.edit(0, 10, "garbage") // the same files and sizes as the edits that have passed
	third.Start()
	r.heldFor(2, "10 of 20 files")
	sameListing(t, r.papers(third), had)
}

func TestRestoreUndoesRefreshes(t *testing.T) {
	needs.Time(t)
	r := newMirrorRig(t, 2)
	had := r.papers(r.to)
	r.edit(19, 21, "a mistake")
	r.mirrored()
	first := r.lastJob()
	r.edit(18, 22, "another mistake")
	r.mirrored()
	second := r.lastJob()

	r.from.Stop()
	var undo archiveJob
	r.Do("POST", "/jobs/"+first+"/restore", map[string]any{}, 200, &undo)
	r.await(undo.ID, "completed")
	sameListing(t, r.papers(r.to), had)
	if kept := fmt.Sprint(trash(t, r.to.machine)); !strings.Contains(kept, "a mistake20") || !strings.Contains(kept, "another mistake21") {
		t.Errorf("newer versions are missing from the trash: %s", kept)
	}
	r.Do("POST", "/jobs/"+second+"/restore", map[string]any{}, 409, nil)
	r.explained(undo.ID, "undone 2 refreshes")

	r.from.Start()
	r.heldFor(1, "a user has undone")
	r.edit(0, 1, "a further edit")
	previews := r.heldFor(1, "a user has undone")
	if !maps.Equal(r.papers(r.to), had) {
		t.Fatal("the policy has refreshed the copy again")
	}
	r.neverAlarmed()
	r.approve(previews, 200)
	r.mirrored()
}

func TestRevertedEditReachesTheCopy(t *testing.T) {
	needs.Time(t)
	r := newMirrorRig(t, 2)
	for _, text := range []string{"a mistake", "original"} {
		r.edit(0, 1, text)
		r.mirrored()
	}
}
