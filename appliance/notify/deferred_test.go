package notify_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// outageRig has a reported outage of an agent. The rule "informed" shares its channel with one for that; "other" does not.
type outageRig struct {
	*rig
	peer     agent.Peer
	informed notify.Channel
	subject  uuid.UUID // of a worker, a queue and a schedule
}

func newOutageRig(t *testing.T, effect notify.Trigger) outageRig {
	t.Parallel()
	g := outageRig{rig: newRig(t), subject: uuid.New()}
	g.informed = g.channel("informed")
	g.rule("cause", notify.AgentOffline, "", time.Minute, g.informed)
	g.rule("informed", effect, "", time.Minute, g.informed)
	g.rule("other", effect, "", time.Minute, g.channel("other"))
	g.peer = g.worker("web")
	g.must(g.dir.WorkerOffline(ctx, g.peer, true, g.online(g.peer), agent.EndConnectionLost))
	g.write(`UPDATE agents SET engine_adapters = '["celery"]', offline_told = offline_since`)
	g.write(`INSERT INTO workers (id, project_no, engine, name, state, created_at, updated_at, slot_no, offline_since, offline_reason,
		offline_notified) SELECT ?, ?, 'celery', 'w', 'offline', 1, 1, agent_worker_no, ?, 'connection_lost', 1 FROM agent_workers`,
		g.subject, g.project.No, start)
	g.write(`INSERT INTO queues (id, project_no, engine, name, last_seen_at, created_at, unserved_notified)
		VALUES (?, ?, 'celery', 'mail', 1, 1, 1)`, g.subject, g.project.No)
	g.write(`INSERT INTO schedules (id, project_no, engine, scheduler, name, task_name, kind, expression, timezone, priority, args, kwargs,
		is_enabled, catch_up, source, anchor_at, decided_at, created_at, updated_at, overdue_at)
		VALUES (?, ?, 'celery', 'beat', 's', 't', 'interval', '60', 'UTC', 'normal', '[]', '{}', 1, 'skip', '', 1, 1, 1, 1, 1)`,
		g.subject, g.project.No)
	return g
}

func (g outageRig) write(statement string, args ...any) {
	g.t.Helper()
	g.update(func(tx *store.Tx) error {
		_, err := tx.Exec(statement, args...)
		return err
	})
}

func (g outageRig) wait(minutes int) {
	for range minutes {
		g.clock.Advance(time.Minute)
		g.must(g.s.SendDeferred(ctx))
	}
}

// want checks how many occurrences each rule has collected, and how many are deferred.
func (g outageRig) want(informed, other, deferred int) {
	g.t.Helper()
	var got [3]int
	g.must(g.db.View(ctx, func(tx store.Reader) error {
		return tx.QueryRow(`SELECT sum(collected * (name = 'informed')), sum(collected * (name = 'other')),
			(SELECT count(*) FROM notification_deferrals) FROM notification_groups JOIN notification_rules USING (rule_no)`).
			Scan(&got[0], &got[1], &got[2])
	}))
	if got != [3]int{informed, other, deferred} {
		g.t.Fatalf("informed, other and deferred: %v, want %d, %d and %d", got, informed, other, deferred)
	}
}

func (g outageRig) overdue(tx *store.Tx) error {
	return g.s.ScheduleOverdue(tx, "schedule s is overdue", notify.Fire{ProjectNo: g.project.No, ScheduleID: g.subject, ScheduleName: "s"})
}

func (g outageRig) workerDown(tx *store.Tx) error {
	return g.s.WorkerOffline(tx, g.project.No, task.Worker{ID: g.subject, Name: "w", OfflineSince: &start})
}

func (g outageRig) unserved(tx *store.Tx) error {
	var q task.UnservedQueue
	q.ID, q.Engine, q.Name = g.subject, "celery", "mail"
	return g.s.QueueUnserved(tx, g.project.No, q)
}

func TestAnEffectNotifiesOnlyIfItOutlastsItsCause(t *testing.T) {
	t.Parallel()
	for effect, c := range map[notify.Trigger]struct {
		begin func(outageRig, *store.Tx) error
		cure  string
	}{
		notify.ScheduleOverdue: {outageRig.overdue, `UPDATE schedules SET overdue_at = NULL`},
		notify.WorkerOffline:   {outageRig.workerDown, `UPDATE workers SET state = 'online'`},
		notify.QueueUnserved:   {outageRig.unserved, `UPDATE queues SET unserved_notified = 0`},
	} {
		afterOutage := func(t *testing.T) outageRig {
			g := newOutageRig(t, effect)
			g.update(func(tx *store.Tx) error { return c.begin(g, tx) })
			g.wait(10)
			g.restart()
			g.online(g.peer)
			g.wait(3)
			g.want(0, 1, 1)
			return g
		}
		t.Run(string(effect)+" stays", func(t *testing.T) {
			g := afterOutage(t)
			g.wait(20)
			g.want(1, 1, 0)
		})
		t.Run(string(effect)+" ends", func(t *testing.T) {
			g := afterOutage(t)
			g.write(c.cure)
			g.wait(20)
			g.want(0, 1, 0)
		})
	}
}

func TestAnUnreachableBrokerExplainsAnOverdueScheduleForADay(t *testing.T) {
	g := newOutageRig(t, notify.ScheduleOverdue)
	g.rule("broker", notify.BrokerUnreachable, "", time.Minute, g.informed)
	g.online(g.peer)
	g.write(`UPDATE workers SET state = 'online'`)
	g.write(`INSERT INTO brokers VALUES (?1, ?2, 'celery', 'redis', 'redis://mq:6379/0', x'', '{}', 1, ?3, 'is down', '', ?3, 1, ?3, ?3, 0)`,
		g.subject, g.project.No, g.clock.Now())
	g.update(g.overdue)
	g.wait(20)
	g.want(0, 1, 1)
	g.clock.Advance(notify.CauseLifetime)
	g.wait(10)
	g.want(1, 1, 0)
}

func TestADeadWorkerExplainsForADay(t *testing.T) {
	g := newOutageRig(t, notify.ScheduleOverdue)
	g.rule("workers", notify.WorkerOffline, "", time.Minute, g.informed)
	g.online(g.peer)
	g.update(g.overdue)
	g.wait(10)
	g.want(0, 1, 1)
	g.clock.Advance(24 * time.Hour)
	g.wait(10)
	g.want(1, 1, 0)
}

func TestAutomationLearnsOfAnEffectThatStays(t *testing.T) {
	g := newOutageRig(t, notify.ScheduleOverdue)
	var seen []notify.Trigger
	g.s.SetAutomation(func(string) bool { return true }, func(_ *store.Tx, o notify.Occurrence) error {
		seen = append(seen, o.Trigger)
		return nil
	})
	g.update(g.overdue)
	g.online(g.peer)
	g.write(`UPDATE workers SET state = 'online'`)
	g.wait(20)
	if len(seen) != 2 || seen[1] != notify.NeedsAttention {
		t.Errorf("the automation rules saw %v", seen)
	}
}

func TestOnlyItsOwnOfflineAgentExplainsATimeout(t *testing.T) {
	g := newOutageRig(t, notify.CommandTimeout)
	timeOut := func(p agent.Peer) {
		g.update(func(tx *store.Tx) error {
			return g.s.CommandEnded(tx, command.Command{ProjectNo: g.project.No, AgentID: p.AgentID, Action: "retry_task", Status: command.TimedOut})
		})
	}
	timeOut(g.peer)
	g.want(0, 1, 0)
	timeOut(g.worker("healthy"))
	g.want(1, 2, 0)
	g.online(g.peer)
	timeOut(g.peer)
	g.want(2, 3, 0)
}

func TestAStoppedRuleSparesOnlyItsOwnChannels(t *testing.T) {
	g := newOutageRig(t, notify.AutomationStopped)
	g.update(func(tx *store.Tx) error {
		return g.s.AutomationStopped(tx, notify.Said{Project: g.project, RuleName: "again", Channels: []string{g.informed.ID.String()}})
	})
	g.want(0, 1, 0)
}
