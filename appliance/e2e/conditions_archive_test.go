package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/config"
)

var archiveCases = map[*condition.Condition]conditionCase{
	condition.CopyCorrupt: withFilms(func(a *archiveRig) func() {
		_, c := a.copied("films")
		a.rot(a.vault, "films/a")
		c = a.foundRotten(c, "films/a")
		return func() { a.await(a.startJob(a.mendPreview(c)).ID, "completed") }
	}),
	condition.ContentLost: withFilms(func(a *archiveRig) func() {
		a.settles("films single", a.nas)
		return takeAway(a, a.nas, "films")
	}),
	condition.CopyIncomplete: withFilms(func(a *archiveRig) func() {
		a.copied("films")
		return takeAway(a, a.vault, "films/a")
	}),
	condition.LastCopy: lastCopyInTrash,
	condition.JobHeld:  lastCopyInTrash,
	condition.PurgeWaits: withFilms(func(a *archiveRig) func() {
		id, had := a.givenUp(nil)
		a.vault.Stop()
		a.endRetention()
		return func() { a.restores(id, had) }
	}),
	condition.JobFailed:   batchThatFails,
	condition.BatchFailed: batchThatFails,
	condition.PolicyUnmet: withFilms(func(a *archiveRig) func() {
		rule := func(copies int) map[string]any {
			return map[string]any{"source": a.nas.ID, "select": map[string]any{"all": true}, "copies": copies,
				"on": []any{map[string]any{"daemon": a.vault.ID}}, "keep_free_bytes": 1}
		}
		const path = "/archive/policies/keep"
		a.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": rule(3)}, 201, nil)
		a.Do("POST", path+"/enable", `{"revision":1}`, 200, nil)
		return func() {
			a.Do("PUT", path, map[string]any{"rule": rule(1)}, 200, nil)
			a.Do("POST", path+"/enable", `{"revision":2}`, 200, nil)
		}
	}),
	condition.PolicyInterrupted: withFilms(func(a *archiveRig) func() {
		a.keepsNothing()
		a.updatePolicy(nil)
		return func() { a.Do("POST", keepPolicy+"/disable", "{}", 200, nil) }
	}),
	condition.PolicyIgnoresIcon: withFilms(func(a *archiveRig) func() {
		a.keepsNothing()
		a.restartWith(func() { a.Write(`UPDATE archive_policies SET review_ignore = 1`) })
		a.updatePolicy([]string{"Icon", "*.tmp"})
		a.Do("POST", keepPolicy+"/enable", `{"revision":2}`, 200, nil)
		return func() {
			a.updatePolicy([]string{"Icon", "!Icon"})
			a.Do("POST", keepPolicy+"/enable", `{"revision":3}`, 200, nil)
		}
	}),
	condition.PolicyBehind: withFilms(func(a *archiveRig) func() {
		a.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
		a.keepsOnVault(nil)
		a.Eventually("the backlog", func() bool {
			return a.Count(`SELECT count(*) FROM archive_policy_content WHERE behind_at IS NOT NULL`) == 1
		})
		for range 5 { // in steps, so that the daemons stay online
			a.clock.By(15 * time.Minute)
			a.connectedAgain()
		}
		return func() { a.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil) }
	}),
	condition.PolicyMissing: func(r *conditionRig) func() {
		earlier := newArchiveRig(r.t)
		earlier.nas.Put("content", "films/a", noise(1, 1000))
		earlier.start()
		earlier.copied("films")
		earlier.rest()
		earlier.vault.Stop()
		a := newArchiveRig(r.t)
		a.vault = a.machine("vault", func(m *appliancetest.Machine) {
			m.Config.ClientID, m.ID, m.Config.DataDir, m.Config.Roots = earlier.vault.Config.ClientID, earlier.vault.ID, earlier.vault.Config.DataDir, earlier.vault.Config.Roots
		})
		r.attachArchive(a, a.nas, a.vault)
		a.nas.Start()
		a.vault.Start()
		return func() { a.keepsOnVault(nil) }
	},
	condition.AwayTooLong: func(r *conditionRig) func() {
		a := newArchiveRig(r.t)
		r.attachArchive(a, a.vault)
		a.start()
		a.keepsOnVault(map[string]any{"max_away_seconds": 7200})
		a.vault.Stop()
		r.step = time.Hour
		return func() {
			r.step = 0
			a.vault.Start()
		}
	},
	condition.DaemonPaused: func(r *conditionRig) func() {
		a := newArchiveRig(r.t, configure(func(c *config.Config) { c.Archive.StableReset = config.Duration(30 * time.Minute) }))
		r.attachArchive(a, a.nas) // vault does not count as online while it is paused
		a.start()
		twin := a.machine("twin", func(m *appliancetest.Machine) { m.Config.ClientID = a.vault.ID.String() })
		twin.Launch()
		a.alerted("duplicate_daemon")
		twin.Signal() // Stop would wait until no daemon with this ID is connected
		must(r.t, twin.Ended())
		return func() { r.step = 10 * time.Minute }
	},
	condition.DaemonOffline: func(r *conditionRig) func() {
		a := newArchiveRig(r.t)
		r.attachArchive(a, a.vault)
		a.vault.Start()
		a.vault.Stop()
		r.step = time.Hour
		return func() {
			r.step = 0
			a.vault.Start()
		}
	},
	condition.StateMismatch: withFilms(func(a *archiveRig) func() {
		a.vault.Stop()
		removeDatabase(a.t, a.vault.database())
		a.vault.Start()
		a.alerted("epoch_changed")
		a.connectedAgain()
		return func() {
			no := a.Count(`SELECT alert_no FROM archive_alerts WHERE kind = 'epoch_changed'`)
			must(a.t, a.Try("POST", fmt.Sprintf("/alerts/%d/dismiss", no), nil, nil))
		}
	}),
	condition.DaemonClock: func(r *conditionRig) func() {
		a := newArchiveRig(r.t)
		r.attachArchive(a, a.vault)
		a.clock.By(time.Hour)
		a.vault.Start()
		return func() { r.repeat = func() { a.vault.clock.By(a.clock.Now().Sub(a.vault.clock.Now())) } }
	},
	condition.MoveUnfinished: withFilms(func(a *archiveRig) func() {
		gate := a.vault.hold("commit: after the record")
		move := a.run("films", map[string]any{"evict_after": true, "policies": retainedFor(3600)})
		gate.await()
		here, away := a.nas.Path("content", "films"), a.nas.Path("content", "")+".away"
		must(a.t, os.Rename(here, away))
		gate.release()
		a.alerted("move_unfinished")
		must(a.t, os.Rename(away, here))
		return func() {
			a.connectedAgain()
			a.rest()
			a.awaitWait(a.startJob(a.preview(a.evict(move.ID, "films", nil))).ID, "retention")
		}
	}),
	condition.RouteQuarantined: withFilms(func(a *archiveRig) func() {
		var lost atomic.Uint64
		a.vault.onSend(func(_ *heldConn, e *pb.Envelope) bool {
			update := e.GetRouteUpdate()
			if update == nil {
				return e.GetInventoryChunk() == nil
			}
			lost.CompareAndSwap(0, update.GetSequence())
			return update.GetSequence() != lost.Load()
		})
		a.Do("POST", "/routes/"+a.route+"/test", nil, 202, nil)
		a.alerted("route_quarantine")
		return func() {
			a.vault.reset()
			a.vault.wire.CutAll()
			a.connectedAgain()
		}
	}),
	condition.TorrentClient: withTorrentClient(func(_ *testing.T, _ *holder, away *atomic.Bool) func() {
		away.Store(true)
		return func() { away.Store(false) }
	}),
	condition.ContentRoot: withTorrentClient(func(t *testing.T, h *holder, _ *atomic.Bool) func() {
		root := h.Path("content", "")
		must(t, os.Rename(root, root+".away"))
		return func() { must(t, os.Rename(root+".away", root)) }
	}),
	condition.RouteBroken: withFilms(func(a *archiveRig) func() {
		var route struct{ ID string }
		a.Do("POST", "/routes", map[string]any{"name": "astray", "source": a.nas.ID, "target": a.vault.ID, "source_root": "nas-outbox",
			"target_root": "vault-receive", "shared_marker": "unknown"}, 201, &route)
		return func() { a.Admin("DELETE", "/routes/"+route.ID, nil) }
	}),
	condition.RouteFallback: func(r *conditionRig) func() {
		var direct forward
		a := newApartRig(r.t, true, false, func(a *archiveRig) { direct = a.forward(a.nas) })
		r.attachArchive(a, a.nas, a.vault)
		a.makeRoute(nil)
		a.awaitWay("target_dials")
		direct.shut()
		a.awaitWay("relayed")
		return func() {
			direct.Always(nil)
			a.awaitWay("target_dials")
		}
	},
}

var lastCopyInTrash = withFilms(func(a *archiveRig) func() {
	id, had := a.givenUp(nil)
	must(a.t, os.RemoveAll(a.vault.Path("content", "films")))
	a.endRetention()
	a.hurry(id, "manual")
	return func() { a.restores(id, had) }
})

var batchThatFails = withFilms(func(a *archiveRig) func() {
	a.settles("films single", a.nas)
	a.vault.onStep(pb.JobStep_JOB_STEP_MATERIALIZE, func(c *pb.Command) {
		substitute(a.t, filepath.Join(jobDir(a.vault, "receive", c.GetJobId()), "payload/00000000"), noise(3, 1000))
	})
	var batch struct{ ID, State string }
	a.Do("POST", "/batches", map[string]any{"operation": "transfer", "source": a.nas.ID, "target": a.vault.ID,
		"select": map[string]any{"all": true}, "policies": map[string]any{"keep_free_bytes": 1}}, 202, &batch)
	a.Eventually("the preview", func() bool {
		a.Do("GET", "/batches/"+batch.ID, nil, 200, &batch)
		return batch.State != "previewing"
	})
	a.Do("POST", "/batches/"+batch.ID+"/start", "{}", 200, nil)
	return func() {
		a.vault.reset()
		a.connectedAgain()
		a.rest()
		a.copied("films")
	}
})

func (r *conditionRig) attachArchive(a *archiveRig, machines ...*machine) {
	r.attach(a.Server)
	r.step, r.advance = 0, a.clock.By
	if r.row.Timing != condition.WithCause { // the watcher waits for time to pass
		r.step = 5 * time.Second
	}
	r.restart = func() {
		a.Restart()
		for _, m := range machines {
			m.wire.Retarget(strings.TrimPrefix(a.URL(), "http://"))
			m.wire.CutAll()
			if m.Host() != nil {
				a.online(m)
			}
		}
	}
}

// withFilms runs a case on two real daemons with a route, one of which has a folder.
func withFilms(cause func(*archiveRig) (cure func())) conditionCase {
	return func(r *conditionRig) func() {
		a := newArchiveRig(r.t)
		r.attachArchive(a, a.nas, a.vault)
		a.nas.Put("content", "films/a", noise(1, 1000))
		a.nas.Put("content", "films/b/c", noise(2, 2000))
		a.start()
		return cause(a)
	}
}

func withTorrentClient(cause func(t *testing.T, h *holder, away *atomic.Bool) (cure func())) conditionCase {
	return func(r *conditionRig) func() {
		a := newClientRig(r.t)
		h := a.mocked("seedbox", "transmission 4.0.6")
		away := a.switched(h)
		r.attachArchive(a.archiveRig, h.machine)
		a.startAll()
		r.repeat = func() { h.clock.By(5 * time.Second) }
		return cause(r.t, h, away)
	}
}

func takeAway(a *archiveRig, m *machine, name string) (putBack func()) {
	here, away := m.Path("content", name), m.Path("content", "")+".away"
	moved := func(from, to string, alerts float64) {
		must(a.t, os.Rename(from, to))
		a.Eventually("a listing that shows it", func() bool {
			a.copiesNow(m)
			return a.Metric("signalbox_archive_lost_copies")+a.Metric("signalbox_archive_missing_copies") == alerts
		})
	}
	moved(here, away, 1)
	return func() { moved(away, here, 0) }
}

// keepsOnVault enables a policy that keeps a copy on vault of what nas has.
func (r *archiveRig) keepsOnVault(more map[string]any) {
	rule := map[string]any{"source": r.nas.ID, "select": map[string]any{"all": true}, "copies": 2, "on": []any{map[string]any{"daemon": r.vault.ID}},
		"keep_free_bytes": 1, "every_seconds": 60}
	maps.Copy(rule, more)
	r.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": rule}, 201, nil)
	r.Do("POST", keepPolicy+"/enable", `{"revision":1}`, 200, nil)
}
