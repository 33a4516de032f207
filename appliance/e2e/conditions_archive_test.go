package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/appliance/appliancetest"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/config"
	"signalbox/appliance/notify"
	"signalbox/transport/api/shape"
)

var archiveCases = map[*condition.Condition]conditionCase{
	condition.CopyCorrupt: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		_, c := a.copied(name)
		a.rot(a.vault, name+"/a")
		c = a.foundRotten(c, name+"/a")
		return func() { a.await(a.startJob(a.mendPreview(c)).ID, "completed") }
	}),
	condition.ContentLost: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		a.resource(a.nas, name)
		return takeAway(a, a.nas, name)
	}),
	condition.CopyIncomplete: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		a.copied(name)
		return takeAway(a, a.vault, name)
	}),
	condition.FolderDeleted: func(r *conditionRig) func() {
		a := r.startArchive(notify.Recovered)
		for _, name := range []string{"films", "music", "notes", "photos"} {
			a.putFolder(name)
		}
		a.enablePolicy("keep", a.nas, a.vault, map[string]any{"copies": 1})
		a.Eventually("the copies", func() bool { return a.Count(`SELECT count(*) FROM archive_batch_items WHERE state = 'done'`) == 4 })
		a.rest()
		remove := func(name string) func() {
			a.connectedAgain()
			a.copiesNow(a.nas, a.vault)
			const deletions = `SELECT count(*) FROM meta WHERE key LIKE 'archive_deleted:%'`
			before := a.Count(deletions)
			must(r.t, os.RemoveAll(a.nas.Path("content", name)))
			a.Eventually("a listing that shows it", func() bool {
				a.copiesNow(a.nas)
				return a.Count(deletions) > before
			})
			a.allClocksBy(2 * time.Minute)
			return func() { a.putFolder(name) }
		}
		r.second = func() func() { return remove("music") }
		return remove("films")
	},
	condition.LastCopy: perFolder(notify.Removed, func(a *archiveRig, name string) func() {
		return a.restoring(a.lastCopyInTrash(name))
	}),
	condition.JobHeld: perFolder(notify.Removed, func(a *archiveRig, name string) func() {
		id := a.lastCopyInTrash(name)
		a.dismisses("last_copy") // which would explain it
		return a.restoring(id)
	}),
	condition.PurgeWaits: func(r *conditionRig) func() {
		a := r.startArchive(notify.Removed)
		first, second := a.inTrash("films", time.Hour), a.inTrash("music", 3*time.Hour)
		a.enablePolicy("keep", a.nas, a.vault, selectsNothing, map[string]any{"max_away_seconds": 86400}) // or its own alert would explain them
		a.vault.Stop()
		r.second = func() func() {
			r.advance(2 * time.Hour)
			return a.restoring(second)
		}
		r.advance(61 * time.Minute)
		return a.restoring(first)
	},
	condition.JobFailed: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		a.failsTransfers()
		a.await(a.run(name, nil).ID, "failed")
		return func() {
			a.vault.reset()
			a.rest()
			a.copied(name)
		}
	}),
	condition.BatchFailed: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		a.resource(a.nas, name)
		id := a.previewedBatch()
		a.vault.Put("content", name+"/a", []byte("in the way")) // so no job starts, whose alert would explain it
		a.Do("POST", "/batches/"+id+"/start", "{}", 200, nil)
		return func() {
			must(a.t, os.RemoveAll(a.vault.Path("content", name)))
			a.copied(name)
		}
	}),
	condition.MoveUnfinished: secondCuredFirst(perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		gate := a.vault.hold("commit: after the record")
		move := a.run(name, map[string]any{"evict_after": true, "policies": retainedFor(30 * 86400)})
		gate.await()
		here, away := a.nas.Path("content", name), a.nas.Path("content", "")+".away"
		before := a.openAlerts("move_unfinished")
		must(a.t, os.Rename(here, away))
		gate.release()
		a.Eventually("the alert", func() bool { return a.openAlerts("move_unfinished") > before })
		must(a.t, os.Rename(away, here))
		a.ages("archive_jobs", "ended_at", 25*time.Hour) // the failed job explains it until then
		return func() {
			a.awaitWait(a.startJob(a.preview(a.evict(move.ID, name, nil))).ID, "retention")
		}
	})),

	condition.PolicyUnmet: func(r *conditionRig) func() {
		a := r.startArchive(notify.Recovered)
		a.putFolder("films")
		a.enablePolicy("keep", a.nas, a.vault, map[string]any{"copies": 3})
		cure := sync.OnceFunc(func() {
			a.changePolicy("keep", func(rule *shape.PolicyRule) { rule.Copies = 1 })
			a.Do("POST", keepPolicy+"/enable", `{"revision":2}`, 200, nil)
		})
		r.second = func() func() {
			a.putFolder("music")
			return cure
		}
		return cure
	},
	condition.RefreshHeld: func(r *conditionRig) func() {
		a := r.startArchive(notify.Recovered)
		a.putFolder("films")
		a.putFolder("music")
		a.enablePolicy("keep", a.nas, a.vault, map[string]any{"copies": 1, "refresh": true, "refresh_limit_percent": 30})
		a.Eventually("the copies", func() bool { return a.Count(`SELECT count(*) FROM archive_batch_items WHERE state = 'done'`) == 2 })
		a.rest()
		encrypt := func(name string) func() {
			a.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
			a.nas.Put("content", name+"/a", []byte("encrypted "+name))
			a.nas.Put("content", name+"/b/c", []byte("encrypted too"))
			a.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
			return func() { a.putFolder(name) }
		}
		r.second = func() func() { return encrypt("music") }
		return encrypt("films")
	},
	condition.PolicyInterrupted: perPolicy(notify.Removed, func(a *archiveRig, name string) func() {
		a.enablePolicy(name, a.nas, a.vault, selectsNothing)
		a.changePolicy(name, func(*shape.PolicyRule) {})
		return func() { a.Do("POST", "/archive/policies/"+name+"/disable", "{}", 200, nil) }
	}),
	condition.PolicyIgnoresIcon: perPolicy(notify.Recovered, func(a *archiveRig, name string) func() {
		ignore := func(revision int, patterns ...string) {
			a.changePolicy(name, func(rule *shape.PolicyRule) { rule.Ignore = &patterns })
			a.Do("POST", "/archive/policies/"+name+"/enable", map[string]any{"revision": revision}, 200, nil)
		}
		a.enablePolicy(name, a.nas, a.vault, selectsNothing)
		a.restartWith(func() { a.Write(`UPDATE archive_policies SET review_ignore = 1 WHERE name = ?`, name) })
		ignore(2, "Icon", "*.tmp")
		return func() { ignore(3, "Icon", "!Icon") }
	}),
	condition.PolicyBehind: perPolicy(notify.Recovered, func(a *archiveRig, name string) func() {
		a.putFolder("films")
		a.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
		a.enablePolicy(name, a.nas, a.vault, map[string]any{"copies": 1})
		a.Eventually("the backlog", func() bool {
			return a.Count(`SELECT count(*) FROM archive_policy_content JOIN archive_policies p USING (batch_no)
				WHERE behind_at IS NOT NULL AND p.name = ?`, name) == 1
		})
		a.ages("archive_policy_content", "behind_at", 75*time.Minute) // a jump of the clock would take the daemons offline for a moment
		return func() { a.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil) }
	}),
	condition.BackupStale: perDaemon(notify.Recovered, func(a *archiveRig, m *machine) func() {
		a.enablePolicy(m.Name, m, a.vault, selectsNothing)
		a.copiesNow(m)
		m.Stop()
		a.ages("daemon_views", "committed_at", 73*time.Hour)
		return m.Start
	}),
	condition.PolicyMissing: func(r *conditionRig) func() {
		a := newArchiveRig(r.t)
		r.attachArchive(a)
		a.nas.Start()
		meet := func(name string) func() {
			earlier := newArchiveRig(r.t)
			earlier.putFolder("films")
			earlier.start()
			earlier.copied("films")
			earlier.rest()
			earlier.vault.Stop()
			was := earlier.vault
			m := a.machine(name, func(m *appliancetest.Machine) {
				m.Config.ClientID, m.ID, m.Config.DataDir, m.Config.Roots = was.Config.ClientID, was.ID, was.Config.DataDir, was.Config.Roots
			})
			m.Start()
			return func() { a.enablePolicy(name, a.nas, m) }
		}
		r.second = func() func() { return meet("attic") }
		return meet("cellar")
	},

	condition.AwayTooLong: perDaemon(notify.Recovered, func(a *archiveRig, m *machine) func() {
		a.enablePolicy(m.Name, a.nas, m, selectsNothing, map[string]any{"max_away_seconds": 7200})
		a.goesOffline(m)
		a.ages("daemons", "offline_at", 3*time.Hour)
		return m.Start
	}),
	condition.DaemonOffline: perDaemon(notify.Recovered, func(a *archiveRig, m *machine) func() {
		a.goesOffline(m)
		return m.Start
	}),
	condition.DaemonPaused: func(r *conditionRig) func() {
		a := newArchiveRig(r.t, configure(func(c *config.Config) { c.Archive.StableReset = config.Duration(30 * time.Minute) }))
		r.attachArchive(a)
		a.start()
		duplicate := func(m *machine) func() {
			before := a.openAlerts("duplicate_daemon")
			twin := a.machine(m.Name+"-twin", func(twin *appliancetest.Machine) { twin.Config.ClientID = m.ID.String() })
			twin.Launch()
			a.Eventually("the alert", func() bool { return a.openAlerts("duplicate_daemon") > before })
			twin.Signal() // Stop would wait until no daemon with this ID is connected
			must(r.t, twin.Ended())
			return func() { a.allClocksBy(31 * time.Minute) }
		}
		r.second = func() func() { return duplicate(a.nas) }
		return duplicate(a.vault)
	},
	condition.StateMismatch: perDaemon(notify.Removed, func(a *archiveRig, m *machine) func() {
		m.Stop()
		removeDatabase(a.t, m.database())
		m.Start()
		return func() { a.dismisses("epoch_changed") }
	}),
	condition.DaemonClock: perDaemon(notify.Recovered, func(a *archiveRig, m *machine) func() {
		m.Stop()
		m.clock.Step(-time.Hour)
		m.Start()
		return func() { m.clock.Step(time.Hour) }
	}),
	condition.TorrentClient: func(r *conditionRig) func() {
		a := newClientRig(r.t)
		first := a.switched(a.mocked("seedbox", "transmission 4.0.6"))
		second := a.switched(a.mocked("desktop", "transmission 4.0.6"))
		r.attachArchive(a.archiveRig)
		a.startAll()
		fail := func(away *atomic.Bool) func() {
			away.Store(true)
			return func() { away.Store(false) }
		}
		r.second = func() func() { return fail(second) }
		return fail(first)
	},
	condition.ContentRoot: func(r *conditionRig) func() {
		a := newArchiveRig(r.t)
		r.attachArchive(a)
		a.vault.Start()
		r.second = func() func() { return a.unmount(a.vault, "content") }
		return a.unmount(a.vault, "receive")
	},

	condition.RouteBroken: perRoute(notify.Removed, func(a *archiveRig, name string) func() {
		a.makeRoute(map[string]any{"name": name, "shared_marker": "unknown"})
		id := a.route
		return func() { a.Admin("DELETE", "/routes/"+id, nil) }
	}),
	condition.RouteQuarantined: perRoute(notify.Recovered, func(a *archiveRig, name string) func() {
		m := a.machine(name)
		m.Config.Shared = a.vault.Config.Shared
		m.Start()
		a.makeRoute(map[string]any{"name": name, "target": m.ID, "target_root": name + "-receive", "shared_marker": "nas-outbox"})
		a.awaitRoute("to be ready", func(v archiveRoute) bool { return v.Ready })
		var lost atomic.Uint64
		m.onSend(func(_ *heldConn, e *pb.Envelope) bool {
			update := e.GetRouteUpdate()
			if update == nil {
				return e.GetInventoryChunk() == nil
			}
			lost.CompareAndSwap(0, update.GetSequence())
			return update.GetSequence() != lost.Load()
		})
		a.Do("POST", "/routes/"+a.route+"/test", nil, 202, nil)
		return func() {
			m.reset()
			m.wire.CutAll()
		}
	}),
	condition.RouteFallback: perRoute(notify.Recovered, func(a *archiveRig, name string) func() {
		m := a.machine(name)
		direct := a.forward(m)
		m.Start()
		a.makeRoute(map[string]any{"name": name, "source": m.ID, "source_root": name + "-outbox"})
		a.awaitWay("target_dials")
		direct.shut()
		a.awaitRoute("to fall back", func(v archiveRoute) bool { return v.Way != "target_dials" })
		return func() { direct.Always(nil) }
	}),
}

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
	r.Do("PUT", "/archive/policies/"+name, shape.ArchivePolicyChange{Rule: p.Rule}, 200, nil)
}
