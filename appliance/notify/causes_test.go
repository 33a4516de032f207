package notify_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// worker mints an agent and connects it.
func (g *rig) worker(name string) agent.Peer {
	g.t.Helper()
	m, err := g.dir.MintAgent(ctx, root, "one", name)
	g.must(err)
	p := agent.Peer{ProjectNo: g.project.No, ProjectID: g.project.ID, AgentNo: m.Agent.No, AgentID: m.Agent.ID, Transport: agent.WebSocket,
		Worker: "w"}
	g.online(p)
	return p
}

func (g *rig) online(p agent.Peer) (at time.Time) {
	g.t.Helper()
	at, err := g.dir.MarkOnline(ctx, p, agent.Hello{})
	g.must(err)
	return at
}

// TestCommandTimeout: the commands of a bulk retry are told together, others by their action.
func TestCommandTimeout(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.rule("r", notify.CommandTimeout, "retry_*", time.Minute, g.channel("ops"))
	g.update(func(tx *store.Tx) error {
		for _, c := range []command.Command{
			{Action: "retry_task", Status: command.TimedOut, ParentNo: 7}, {Action: "retry_task", Status: command.TimedOut, ParentNo: 7},
			{Action: "retry_task", Status: command.TimedOut}, {Action: "retry_task", Status: command.Failed},
			{Action: "cancel_task", Status: command.TimedOut},
		} {
			c.ProjectNo, c.ID = g.project.No, uuid.New()
			if err := g.s.CommandEnded(tx, c); err != nil {
				return err
			}
		}
		return nil
	})
	g.run(g.s.Run)
	g.out.await(2)
	counts := map[int64]int{}
	for _, n := range g.settled(notify.Delivered, 2) {
		counts[n.Collected]++
	}
	if counts[1] != 1 || counts[2] != 1 {
		t.Errorf("collected %v", counts)
	}
}

// TestFires: each kind of news about fires has its rules.
func TestFires(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	ops := g.channel("ops")
	for _, trigger := range []notify.Trigger{notify.FireBuffered, notify.FireExpired, notify.CircuitBreaker} {
		g.rule(string(trigger), trigger, "night*", time.Minute, ops)
	}
	g.update(func(tx *store.Tx) error {
		for _, name := range []string{"nightly", "hourly"} {
			f := notify.Fire{ProjectNo: g.project.No, ScheduleID: uuid.New(), ScheduleName: name, FireID: uuid.New(), ScheduledFor: start,
				Reason: "No agent is there."}
			for _, fn := range []func(*store.Tx, notify.Fire) error{g.s.FireBuffered, g.s.FireExpired, g.s.BreakerTripped} {
				if err := fn(tx, f); err != nil {
					return err
				}
			}
		}
		return nil
	})
	g.run(g.s.Run)
	for _, m := range g.out.await(3) {
		if !strings.Contains(m.Subject, "nightly") || !strings.Contains(m.Text, "No agent is there.") {
			t.Errorf("%s\n%s", m.Subject, m.Text)
		}
	}
	g.settled(notify.Delivered, 3)
}

// TestArchivePatterns: a pattern that could never fit would be a rule that stays silent.
func TestArchivePatterns(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	channels := []uuid.UUID{g.channel("ops").ID}
	for _, c := range []struct {
		trigger notify.Trigger
		pattern string
		ok      bool
	}{{notify.JobFailed, "evict", true}, {notify.JobHeld, "films*", false}, {notify.DaemonOffline, "nas*", false},
		{notify.DaemonOffline, "3f2b8c1e", false}, {notify.RouteBroken, "3f2b*", true}, {notify.RouteBroken, uuid.NewString(), true}} {
		_, err := g.s.CreateRule(ctx, root, g.project.No, notify.Rule{Name: c.pattern, Trigger: c.trigger, Pattern: c.pattern, Channels: channels})
		if (err == nil) != c.ok {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
