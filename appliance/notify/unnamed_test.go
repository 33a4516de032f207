package notify_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// failsAs reports the failure with an event's number. before is nil the first time.
func (g *rig) failsAs(eventNo int64, name, exception string, before *task.Known, isNews bool) {
	g.t.Helper()
	g.update(func(tx *store.Tx) error {
		f := task.FailedTask{ProjectNo: g.project.No, EventNo: eventNo, Engine: "celery", TaskID: "t", TaskName: name, EventID: uuid.New(),
			Exception: exception, OccurredAt: tx.Now(), Before: before}
		return g.s.OnTaskFailed(tx, f, "", uuid.Nil, isNews)
	})
}

func TestAFailureWaitsForItsName(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.rule("r", notify.TaskFailed, "", time.Minute, g.channel("ops"))
	g.failsAs(1, "", "named in time", nil, true)
	g.failsAs(2, "", "named too late", nil, true)
	g.restart()
	g.failsAs(1, "", "named in time", &task.Known{}, false) // only its queue has come
	g.failsAs(1, "mail", "named in time", &task.Known{}, false)
	g.run(g.s.Run)
	g.settled(notify.Delivered, 1)
	g.clock.Advance(10 * time.Second)
	g.settled(notify.Delivered, 2)
	g.failsAs(2, "pdf", "named too late", &task.Known{}, false)
	g.failsAs(3, "last", "no", nil, false)

	want := []string{"[one] task mail failed: named in time", "[one] task unknown failed: named too late", "[one] task last failed: no"}
	for i, m := range g.out.await(3) {
		if m.Subject != want[i] {
			t.Errorf("message %d is %q, want %q", i, m.Subject, want[i])
		}
	}
}

// Only the group that a failure has under its name shows whether it is new.
func TestAKnownFailureIsNoNewsWhenItsNameComesLate(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	news := make(chan string, 2)
	g.s.SetAutomation(func(string) bool { return true }, func(_ *store.Tx, o notify.Occurrence) error {
		if !o.Routine {
			news <- o.Title
		}
		return nil
	})
	g.failsAs(1, "", "known", nil, true)
	g.failsAs(1, "mail", "known", &task.Known{}, false)
	g.failsAs(2, "", "new", nil, false) // another task has just failed in the same way
	g.failsAs(2, "mail", "new", &task.Known{}, true)
	if got := <-news; got != "task mail failed: new" || len(news) > 0 {
		t.Errorf("automation rules got %q, and %d more", got, len(news))
	}
}

func TestATracebackIsReportedByItsLastLine(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.rule("r", notify.TaskFailed, "", time.Minute, g.channel("ops"))
	g.failsAs(1, "mail", "Traceback (most recent call last):\n  File \"app.py\", line 2, in mail\nValueError: no address\n", nil, false)
	g.run(g.s.Run)
	if got := g.out.await(1)[0].Subject; got != "[one] task mail failed: ValueError: no address" {
		t.Errorf("sent %q", got)
	}
}
