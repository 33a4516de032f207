package notify_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// outageRig has a reported outage of an agent. The rule "informed" shares its channel with one for that; "other" does not.
type outageRig struct {
	*rig
	peer     agent.Peer
	informed notify.Channel
}

func newOutageRig(t *testing.T, effect notify.Trigger) outageRig {
	t.Parallel()
	g := outageRig{rig: newRig(t)}
	g.informed = g.channel("informed")
	g.rule("cause", notify.AgentOffline, "", time.Minute, g.informed)
	g.rule("informed", effect, "", time.Minute, g.informed)
	g.rule("other", effect, "", time.Minute, g.channel("other"))
	g.peer = g.worker("web")
	g.must(g.dir.WorkerOffline(ctx, g.peer, true, g.online(g.peer), agent.EndConnectionLost))
	g.clock.Advance(g.grace)
	return g
}

func (g outageRig) write(statement string, args ...any) {
	g.t.Helper()
	g.update(func(tx *store.Tx) error {
		_, err := tx.Exec(statement, args...)
		return err
	})
}

// want checks how many occurrences each rule has collected.
func (g outageRig) want(informed, other int) {
	g.t.Helper()
	var got [2]int
	g.must(g.db.View(ctx, func(tx store.Reader) error {
		return tx.QueryRow(`SELECT sum(collected * (name = 'informed')), sum(collected * (name = 'other')) FROM notification_groups JOIN notification_rules USING (rule_no)`).
			Scan(&got[0], &got[1])
	}))
	if got != [2]int{informed, other} {
		g.t.Fatalf("informed and other: %v, want %d and %d", got, informed, other)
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
	g.want(0, 1)
	timeOut(g.worker("healthy"))
	g.want(1, 2)
	g.online(g.peer)
	timeOut(g.peer)
	g.want(2, 3)
}

func TestAStoppedRuleSparesOnlyItsOwnChannels(t *testing.T) {
	g := newOutageRig(t, notify.AutomationStopped)
	g.update(func(tx *store.Tx) error {
		return g.s.AutomationStopped(tx, notify.Said{Project: g.project, RuleName: "again", Channels: []string{g.informed.ID.String()}})
	})
	g.want(0, 1)
}

func TestABacklogIsSentIfItOutlastsItsCause(t *testing.T) {
	g := newOutageRig(t, notify.QueueDeep)
	g.write(`INSERT INTO workers (id, project_no, engine, name, state, created_at, updated_at, slot_no, offline_since, offline_reason)
		SELECT randomblob(16), ?, 'celery', 'w', 'offline', 1, 1, agent_worker_no, ?, 'connection_lost' FROM agent_workers`, g.project.No, start)
	wait := func(minutes int) {
		for range minutes {
			g.clock.Advance(time.Minute)
			g.update(func(tx *store.Tx) error {
				return g.s.OnDepths(tx, g.project.No, []task.QueueDepth{{Engine: "celery", Queue: "mail", Depth: 500}})
			})
		}
	}
	wait(20)
	g.online(g.peer)
	wait(4)
	g.want(0, 1)
	wait(20)
	g.want(1, 1)
}

func TestAnIncidentThatIsAboutToGrowGetsNoAllClear(t *testing.T) {
	g := newLedgerRig(t)
	begin := func(key string) *notify.Case {
		c := g.begin(condition.CopyIncomplete, key)
		c.Group, c.SharesCause = "nas", true
		return c
	}
	begin("photos")
	g.want(aCheck, "photos")
	later := begin("cv.txt")
	later.Due = false
	g.end("photos")
	g.want(2 * time.Minute)
	later.Due = true
	g.want(aCheck, "cv.txt")
	g.end("cv.txt")
	g.want(2*time.Minute, "Resolved: photos (and 1 more like it)")
}

func TestACaseThatAddsNothingJoinsItsIncidentSilently(t *testing.T) {
	g := newLedgerRig(t)
	begin := func(key, gist string) {
		c := g.begin(condition.RefreshHeld, key)
		c.Group, c.SharesCause, c.Gist = "desk", true, gist
	}
	begin("letters to nas", "letters")
	g.want(aCheck, "letters to nas")
	begin("letters to usb", "letters")
	g.want(5 * time.Minute)
	g.end("letters to nas")
	g.want(11*time.Minute, "Still open: letters to usb; Resolved: letters to nas")
	begin("taxes to usb", "taxes")
	g.want(aCheck, "2 of them: taxes to usb, letters to usb")
}

// lastPhase is that of the newest message.
func (g *ledgerRig) lastPhase() (phase string) {
	g.must(g.db.View(ctx, func(tx store.Reader) error {
		return tx.QueryRow(`SELECT body ->> '$.data.phase' FROM notifications ORDER BY notification_no DESC LIMIT 1`).Scan(&phase)
	}))
	return phase
}

func TestAnEarlierHoldGetsNoAllClearDuringALaterOne(t *testing.T) {
	for name, isDue := range map[string]bool{"announced": true, "not yet announced": false} {
		t.Run(name, func(t *testing.T) {
			g := newLedgerRig(t)
			hold := func(key string) *notify.Case {
				c := g.begin(condition.RefreshHeld, key)
				c.Group, c.SharesCause = "desk", true
				return c
			}
			hold("letters")
			g.want(2*time.Minute, "letters")
			g.end("letters")
			hold("taxes").Due = isDue
			g.pass(12 * time.Minute)
			if got, phase := g.news(), g.lastPhase(); got[len(got)-1] != "Still open: taxes; Resolved: letters" || phase != "removed" {
				t.Errorf("messages %q, the last with phase %s", got, phase)
			}
		})
	}
}

func TestASummaryOfRemovedCasesIsNoAllClear(t *testing.T) {
	g := newLedgerRig(t)
	g.gone = []string{"a", "b", "c", "d", "e", "f"}
	for _, key := range g.gone {
		g.begin(condition.RefreshHeld, key)
	}
	g.pass(11 * time.Minute)
	g.news()
	g.end(g.gone...)
	g.pass(time.Minute)
	if got := g.news(); !strings.HasPrefix(got[len(got)-1], "2 alerts are closed: ") {
		t.Errorf("messages %q", got)
	}
}
