package e2e

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// folderRig has two machines with plain directories, on two disks, and the route that a policy makes.
type folderRig struct{ *safeRig }

func newFolderRig(t *testing.T) folderRig { return startFolderRig(t, false) }

// newSharedFolderRig has routes over shared directories in both directions, which are ready at once after a restart.
func newSharedFolderRig(t *testing.T) folderRig {
	needs.Time(t)
	r := startFolderRig(t, true)
	r.between(r.to, r.from)
	r.between(r.from, r.to)
	return r
}

func startFolderRig(t *testing.T, shared bool, prepare ...func(*folderRig)) folderRig {
	needs.WholeSuite(t)
	t.Parallel()
	r := folderRig{&safeRig{clientRig: newClientRig(t)}}
	r.from = r.holder("from", nil)
	if !shared {
		r.holders = nil // neither sees the other's outbox
	}
	r.to = r.holder("to", nil)
	r.holders = []*holder{r.from, r.to}
	r.nas, r.vault = r.from.machine, r.to.machine
	r.to.Options.Dialer = mounting{r.to.Options.Dialer}
	for _, h := range r.holders {
		h.Config.Roots[0].Disk = h.Name
	}
	for _, change := range prepare {
		change(&r)
	}
	r.startAll()
	r.online(r.nas)
	r.online(r.vault)
	return r
}

// fill writes n files of different content into a folder.
func (h *holder) fill(folder string, n int) {
	for i := range n {
		h.Put("content", fmt.Sprintf("%s/%02d.jpg", folder, i), []byte(fmt.Sprint("the picture ", folder, i)))
	}
}

// seed is fill with times that are equal on every machine, as rsync leaves them.
func (h *holder) seed(t *testing.T, folder string, n int) {
	h.fill(folder, n)
	for i := range n {
		must(t, os.Chtimes(h.at(fmt.Sprintf("%s/%02d.jpg", folder, i)), time.Time{}, time.Unix(1_700_000_000+int64(i), 0)))
	}
	must(t, os.Chtimes(h.at(folder), time.Time{}, time.Unix(1_700_000_000, 0)))
}

func (h *holder) at(name string) string { return h.Path("content", name) }

func (h *holder) put(name, text string) { h.Put("content", name, []byte(text)) }

// keeps enables the policy, with its route.
func (r folderRig) keeps(change func(*shape.PolicyRule)) {
	r.t.Helper()
	plan := r.keepTwo(change)
	var routes shape.PolicyRoutes
	r.Do("POST", keepPolicy+"/routes", map[string]any{}, 200, &routes)
	r.route = routes.Routes[0].Route.ID
	r.enable(plan)
}

func refreshing(rule *shape.PolicyRule) { rule.Refresh = true }

func addingOnly(*shape.PolicyRule) {}

// atOnce lets no job see half of a change.
func (r folderRig) atOnce(change func()) {
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	change()
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
}

func (r folderRig) rename(h *holder, from, to string) {
	r.t.Helper()
	must(r.t, os.MkdirAll(filepath.Dir(h.at(to)), 0o755))
	must(r.t, os.Rename(h.at(from), h.at(to)))
}

func (r folderRig) has(h *holder, name, want string) {
	r.t.Helper()
	if got, err := os.ReadFile(h.at(name)); string(got) != want || err != nil && want != "" {
		r.t.Errorf("%s at %s is %q (%v), want %q", name, h.Name, got, err, want)
	}
}

// shows waits until the list of copies has one row for each text, which holds that text.
func (r folderRig) shows(want ...string) {
	r.t.Helper()
	last := ""
	r.Eventually(fmt.Sprintf("the copies %q", want), func() bool {
		var got []string
		for _, c := range r.copiesNow(r.from.machine, r.to.machine).Items {
			got = append(got, c.Name+" "+c.Verdict+": "+c.Reason)
		}
		if now := fmt.Sprint(got); now != last {
			last = now
			r.t.Log(now)
		}
		return slices.EqualFunc(got, want, strings.Contains)
	})
}

// quiet fails if anything has asked for a person.
func (r folderRig) quiet() {
	r.t.Helper()
	var status shape.Status
	r.Do("GET", "/status", nil, 200, &status)
	for _, c := range status.Attention {
		r.t.Errorf("needs attention: %+v", c)
	}
	if n := r.Count(`SELECT count(*) FROM archive_policy_shortfalls WHERE kind NOT IN ('held', 'damaged')`); n > 0 {
		r.t.Error("the policy has been unmet")
	}
}

func (r folderRig) versions(path string) (page shape.VersionPage) {
	r.t.Helper()
	r.Do("GET", "/archive/versions?path="+url.QueryEscape(path), nil, 200, &page)
	return page
}

// restore runs a restore to its end, and returns the directory that it went into.
func (r folderRig) restore(request shape.NewRestore) (into string) {
	r.t.Helper()
	return optional.Value(r.restoreDirectory(request).Beside)
}

// later moves all clocks. The daemons connect afresh, because the server takes them for offline after the jump.
func (r folderRig) later(by time.Duration) {
	for _, h := range r.holders {
		h.Stop()
	}
	r.Eventually("the daemons to be offline", func() bool {
		step := min(by, 2*time.Hour)
		by -= step
		if step == 0 { // a registration that was on its way has counted from after the jump
			step = 2 * time.Hour
		}
		r.clock.By(step)
		for _, h := range r.holders {
			h.clock.By(step)
		}
		return r.Count(`SELECT count(*) FROM daemons WHERE online`) == 0
	})
	r.clock.By(by)
	for _, h := range r.holders {
		h.clock.By(by)
		h.Start()
		r.online(h.machine)
	}
}

// awaitMet waits until the plan of a policy has so many rows, and all are met.
func (r folderRig) awaitMet(policy string, rows int) {
	r.t.Helper()
	var plan shape.PolicyPlan
	defer func() {
		if r.t.Failed() {
			r.t.Logf("%+v", plan.Items)
		}
	}()
	r.Eventually(policy+" to be met", func() bool {
		plan = shape.PolicyPlan{}
		r.Do("POST", policy+"/dry-run", nil, 200, &plan)
		return plan.Counts["met"] == rows && len(plan.Items) == rows
	})
}

// evictFirst evicts and purges the folder that was copied first, or the named files of it.
func (r folderRig) evictFirst(name string, files ...string) {
	var jobs shape.Page[shape.Job]
	r.Do("GET", "/jobs?state=completed&operation=transfer", nil, 200, &jobs)
	request := fields{"policies": fields{"trash_retention_seconds": 0}}
	if len(files) > 0 {
		request["files"] = files
	}
	r.await(r.startJob(r.preview(r.evict(jobs.Items[len(jobs.Items)-1].ID, name, request))).ID, "completed")
	r.rest()
}

// whileStopped lets no listing see half of a change at the source.
func (r folderRig) whileStopped(change func()) {
	r.rest()
	r.from.Stop()
	change()
	r.from.Start()
	r.online(r.from.machine)
}

func (r *safeRig) lastJob() string {
	var jobs shape.Page[shape.Job]
	r.Do("GET", "/jobs?state=completed", nil, 200, &jobs)
	return jobs.Items[0].ID
}
