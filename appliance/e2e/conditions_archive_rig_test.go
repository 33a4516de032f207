package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/notify"
	"signalbox/transport/api/shape"
)

type archiveCause[T any] func(a *archiveRig, subject T) (cure func())

// twice runs a cause for two subjects on real daemons with a route.
func twice[T any](ends notify.Outcome, subject func(a *archiveRig, name string) T, first, second string, cause archiveCause[T]) conditionCase {
	return func(r *conditionRig) func() {
		a := r.startArchive(ends)
		usable := a.route
		connected := func() {
			a.route = usable
			a.connectedAgain()
		}
		run := func(name string) func() {
			connected()
			cure := cause(a, subject(a, name))
			return func() {
				connected()
				cure()
			}
		}
		r.second = func() func() { return run(second) }
		return run(first)
	}
}

// secondCuredFirst is for a row that Repeats: a rule for its trigger would hear of the second subject if that outlasted the first.
func secondCuredFirst(cause conditionCase) conditionCase {
	return func(r *conditionRig) func() {
		cureFirst, second := cause(r), r.second
		var cureSecond func()
		r.second = func() func() {
			cureSecond = second()
			return func() {}
		}
		return func() {
			cureSecond()
			cureFirst()
		}
	}
}

func perFolder(ends notify.Outcome, cause archiveCause[string]) conditionCase {
	return twice(ends, (*archiveRig).putFolder, "films", "music", cause)
}

func byName(_ *archiveRig, name string) string { return name }

func perPolicy(ends notify.Outcome, cause archiveCause[string]) conditionCase {
	return twice(ends, byName, "keep", "spare", cause)
}

func perRoute(ends notify.Outcome, cause archiveCause[string]) conditionCase {
	return twice(ends, byName, "attic", "cellar", cause)
}

func perDaemon(ends notify.Outcome, cause archiveCause[*machine]) conditionCase {
	return twice(ends, (*archiveRig).startMachine, "attic", "cellar", cause)
}

func (r *conditionRig) attachArchive(a *archiveRig) {
	r.attach(a.Server)
	r.advance = a.allClocksBy
	r.restart = func() { a.whileRestarting(func() {}) }
}

func (r *conditionRig) startArchive(ends notify.Outcome) *archiveRig {
	a := newArchiveRig(r.t)
	r.attachArchive(a)
	r.ends = ends
	a.start()
	return a
}

func (r *archiveRig) allClocksBy(d time.Duration) {
	r.clock.By(d)
	r.ahead += d
	for _, m := range r.machines {
		m.clock.By(d)
	}
}

// ages moves stored times back. Moving the clock by a day would make the messages for the failing receiver dead.
func (r *archiveRig) ages(table, column string, d time.Duration) {
	r.whileRestarting(func() { r.Write(fmt.Sprintf(`UPDATE %s SET %s = %[2]s - ?`, table, column), d.Microseconds()) })
}

func (r *archiveRig) whileRestarting(change func()) {
	r.Stop()
	change()
	r.Restart()
	for _, m := range r.machines {
		m.wire.Retarget(strings.TrimPrefix(r.URL(), "http://"))
		m.wire.CutAll()
	}
}

func (r *archiveRig) startMachine(name string) *machine {
	m := r.machine(name)
	m.Start()
	return m
}

func (r *archiveRig) goesOffline(m *machine) {
	m.Stop()
	r.Eventually(m.Name+" to be offline", func() bool {
		r.allClocksBy(10 * time.Minute)
		return r.Count(`SELECT online FROM daemons WHERE name = ?`, m.Name) == 0
	})
}

// putFolder makes a folder at nas whose content depends on its name.
func (r *archiveRig) putFolder(name string) string {
	seed := uint64(name[0])
	r.nas.Put("content", name+"/a", noise(seed, 1000))
	r.nas.Put("content", name+"/b/c", noise(seed+100, 2000))
	return name
}

// inTrash copies and evicts a folder, and returns the eviction.
func (r *archiveRig) inTrash(name string, retention time.Duration) string {
	policies := map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}
	copied := r.await(r.run(r.putFolder(name), map[string]any{"policies": policies}).ID, "completed")
	r.Eventually("the transfer to be closed", func() bool { return len(r.nas.status().Closing)+len(r.vault.status().Closing) == 0 })
	evict := r.evict(copied.ID, name, map[string]any{"policies": retainedFor(int(retention.Seconds()))})
	return r.awaitWait(r.startJob(r.preview(evict)).ID, "retention").ID
}

func (r *archiveRig) lastCopyInTrash(name string) string {
	id := r.inTrash(name, time.Hour)
	must(r.t, os.RemoveAll(r.vault.Path("content", name)))
	r.allClocksBy(61 * time.Minute)
	r.hurry(id, "manual")
	return id
}

func (r *archiveRig) restoring(id string) func() {
	return func() {
		r.Do("POST", "/jobs/"+id+"/restore", map[string]any{}, 200, nil)
		r.await(id, "cancelled")
	}
}

func (r *archiveRig) failsTransfers() {
	r.vault.onStep(pb.JobStep_JOB_STEP_MATERIALIZE, func(c *pb.Command) {
		substitute(r.t, filepath.Join(jobDir(r.vault, "receive", c.GetJobId()), "payload/00000000"), noise(3, 1000))
	})
}

// previewedBatch would copy all of nas to vault.
func (r *archiveRig) previewedBatch() string {
	var batch struct{ ID, State string }
	r.Do("POST", "/batches", map[string]any{"operation": "transfer", "source": r.nas.ID, "target": r.vault.ID,
		"select": map[string]any{"all": true}, "policies": map[string]any{"keep_free_bytes": 1}}, 202, &batch)
	r.Eventually("the preview", func() bool {
		r.Do("GET", "/batches/"+batch.ID, nil, 200, &batch)
		return batch.State != "previewing"
	})
	return batch.ID
}

func (r *archiveRig) openAlerts(kind string) int {
	return r.Count(`SELECT count(*) FROM archive_alerts WHERE kind = ? AND cleared_at IS NULL`, kind)
}

// dismisses the oldest open alert of a kind.
func (r *archiveRig) dismisses(kind string) {
	no := r.Count(`SELECT min(alert_no) FROM archive_alerts WHERE kind = ? AND cleared_at IS NULL`, kind)
	must(r.t, r.Try("POST", fmt.Sprintf("/alerts/%d/dismiss", no), nil, nil))
}

func takeAway(a *archiveRig, m *machine, name string) (putBack func()) {
	here, away := m.Path("content", name), m.Path("content", "")+"."+name
	alerts := func() float64 {
		return a.Metric("signalbox_archive_lost_copies") + a.Metric("signalbox_archive_missing_copies")
	}
	moved := func(from, to string, change float64) {
		want := alerts() + change
		must(a.t, os.Rename(from, to))
		a.Eventually("a listing that shows it", func() bool {
			a.copiesNow(m)
			return alerts() == want
		})
	}
	moved(here, away, 1)
	return func() { moved(away, here, -1) }
}

var selectsNothing = map[string]any{"select": map[string]any{"labels": []string{"none"}}}

func (r *archiveRig) enablePolicy(name string, source, target *machine, more ...map[string]any) {
	rule := map[string]any{"source": source.ID, "select": map[string]any{"all": true}, "copies": 2, "on": []any{map[string]any{"daemon": target.ID}},
		"keep_free_bytes": 1, "every_seconds": 60}
	for _, fields := range more {
		maps.Copy(rule, fields)
	}
	r.Do("POST", "/archive/policies", map[string]any{"name": name, "rule": rule}, 201, nil)
	r.Do("POST", "/archive/policies/"+name+"/enable", `{"revision":1}`, 200, nil)
}

func (r *archiveRig) changePolicy(name string, change func(*shape.PolicyRule)) {
	var p shape.ArchivePolicy
	r.Do("GET", "/archive/policies/"+name, nil, 200, &p)
	change(&p.Rule)
	r.Do("PUT", "/archive/policies/"+name, shape.ArchivePolicyChange{Rule: p.Rule, Confirm: true}, 200, nil)
}
