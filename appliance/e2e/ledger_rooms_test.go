package e2e

import (
	"os"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
)

func runnerDies(t *testing.T) *ledger {
	l := newLedger(t)
	runner := stopRunner(l.conditionRig, "bot", "ops")
	l.note("a runner dies")
	l.wait(5 * time.Minute)
	l.note("somebody mentions its agent")
	testkit.Must(l.Say(runner.rooms[0], "@bot work"))
	l.wait(5 * time.Minute)
	return l
}

func agentsLoop(t *testing.T) *ledger {
	l := newLedger(t)
	a := newTalk(l.conditionRig, "ops", 0)
	l.note("two agents have taken 20 turns, and go on")
	l.repeat = func() {
		for i, name := range a.agents {
			a.connect(name, "ops")
			a.turn(i)
		}
	}
	l.wait(3 * time.Minute)
	l.note("a user stops them")
	l.repeat = nil
	a.stop()
	a.finish()
	l.wait(5 * time.Minute)
	return l
}

func pairBreaksThenTokenIsRefused(t *testing.T) *ledger {
	l := newLedger(t)
	ops, dev := l.Room("ops"), l.Room("dev")
	p := pairSlack(t, l.Server, ops)
	lost := p.AddChannel("dev", true)
	p.Invite(lost)
	l.calling("PUT", "/bridges/"+p.id+"/rooms/"+dev.String(), fields{"channel": lost})()
	p.awaitStatus("connected")
	p.awaitOutbox()

	l.note("the bot is removed from one channel")
	p.Kick(lost)
	l.awaitBrokenPairs(1)
	l.wait(3 * time.Minute)
	l.note("Slack refuses its token for posts")
	p.Refuse("chat.postMessage")
	testkit.Must(l.Say(ops, "hello"))
	l.awaitBrokenPairs(2)
	l.wait(5 * time.Minute)
	return l
}

// awaitBrokenPairs keeps the clock still while a bridge talks to its chat server.
func (l *ledger) awaitBrokenPairs(n int) {
	l.Eventually("the bridge to notice", func() bool { return l.Count(`SELECT count(*) FROM bridge_pairs WHERE error <> ''`) == n })
}

func chatServerIsAway(t *testing.T) *ledger {
	l := newLedger(t)
	p := pairSlack(t, l.Server, l.Room("ops"))
	l.note("Slack goes down")
	p.SetDown(true)
	p.awaitStatus("failing")
	l.wait(5 * time.Minute)
	l.note("the bridge connects again")
	p.bringUp()
	p.awaitStatus("connected")
	l.wait(3 * time.Minute)
	return l
}

func serverBackupsFail(t *testing.T) *ledger {
	l := newLedger(t, backedUpDaily)
	l.note("a new server cannot write its backups")
	must(t, os.WriteFile(l.Config.BackupDir(), nil, 0o600))
	l.wait(15 * time.Minute)
	l.note("the directory is repaired")
	must(t, os.Remove(l.Config.BackupDir()))
	l.wait(30 * time.Minute)
	return l
}

func serverCrashes(t *testing.T) *ledger {
	l := newLedger(t)
	l.Faults.FailCommits(appliancetest.ErrDatabase) // so it records nothing of its stop
	l.Signal()
	_ = l.Ended()
	l.Faults.FailCommits(nil)
	l.Clock.Advance(40 * time.Minute)
	l.Restart()
	l.note("Signalbox starts 40 minutes after a crash")
	l.wait(5 * time.Minute)
	return l
}
