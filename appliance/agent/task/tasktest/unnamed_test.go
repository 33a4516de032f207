package tasktest_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

// reportsAt sends events of the task t that name no worker.
func (p *process) reportsAt(at time.Time, engine string, kinds ...string) {
	for _, kind := range kinds {
		e := event("task."+kind, "t", at.Sub(ingestStart), `{"task_name":"job"}`)
		p.send(batch(p.g.t, strings.Replace(e, `"celery"`, `"`+engine+`"`, 1)))
	}
}

func TestATaskWhoseStartNamesNoWorker(t *testing.T) {
	const lost = "started -, was lost on an unnamed worker (outcome unknown)"
	// heir takes over the buffer of a process that died ten seconds ago.
	heir := func(g *fleetRig, engine string, kinds ...string) {
		diedAt := g.clock.Now()
		g.clock.Advance(10 * time.Second)
		p := g.start(2)
		p.peer.ProcessStartedAt = g.clock.Now()
		p.reportsAt(diedAt, engine, kinds...)
	}
	taker := func(g *fleetRig) *process {
		p := g.start(1)
		p.reportsAt(g.clock.Now(), "celery", "received", "started")
		return p
	}
	for name, c := range map[string]struct {
		play func(g *fleetRig)
		want string
	}{
		"its process runs on":                {func(g *fleetRig) { taker(g) }, "started -"},
		"its process tells its name":         {func(g *fleetRig) { taker(g).reports(ownDetails("w", 1)) }, "started w"},
		"another process tells its name":     {func(g *fleetRig) { taker(g); g.celery("other", 2) }, "started -"},
		"another process dies":               {func(g *fleetRig) { taker(g); g.start(2).end(agent.EndConnectionLost) }, "started -"},
		"its process dies":                   {func(g *fleetRig) { taker(g).end(agent.EndConnectionLost) }, lost},
		"the server restarts":                {func(g *fleetRig) { taker(g); g.restartServer() }, "started -"},
		"its process died with the server":   {func(g *fleetRig) { taker(g); g.restartServer(); g.pass(10 * time.Minute) }, lost},
		"its process died long ago":          {func(g *fleetRig) { taker(g).end(agent.EndConnectionLost); g.clock.Advance(48 * time.Hour) }, "started -"},
		"its process died before it sent it": {func(g *fleetRig) { heir(g, "celery", "received", "started") }, lost},
		"so did one of Huey":                 {func(g *fleetRig) { heir(g, "huey", "started") }, lost},
		"that process had finished it":       {func(g *fleetRig) { heir(g, "celery", "received", "started", "succeeded") }, "success -"},
		"its process tells its name and dies": {func(g *fleetRig) {
			p := taker(g)
			p.reports(ownDetails("w", 1))
			p.end(agent.EndConnectionLost)
		}, "started w, was lost on worker w (outcome unknown)"},
		"its process connects again": {func(g *fleetRig) {
			p := taker(g)
			p.end(agent.EndConnectionLost)
			g.judgeMissing()
			p.connect()
		}, "started -"},
	} {
		t.Run(name, func(t *testing.T) {
			g := newFleetRig(t)
			c.play(g)
			var fates []string
			w := watch.NewLossWatch(g.db, g.clock, noAgents{}, g.backlog, func(_ *store.Tx, _ int64, lost []watch.LostTask) error {
				fates = append(fates, lost[0].Fate())
				return nil
			})
			for range 3 {
				testkit.NoError(t, w.Check(t.Context()))
				g.clock.Advance(time.Minute)
			}
			state := g.text(`SELECT state || ' ' || coalesce(worker_name, '-') FROM tasks`)
			g.want("the task", strings.Join(append([]string{state}, fates...), ", "), c.want)
		})
	}
}
