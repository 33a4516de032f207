package e2e

import (
	"sync/atomic"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/appliance/notify"
)

var daemonCases = map[*condition.Condition]conditionCase{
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
	condition.DaemonVersion: perDaemon(notify.Recovered, func(a *archiveRig, m *machine) func() { return m.speaks(archive.Minor - 1) }),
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
