package notify_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/attention/condition"
	"signalbox/appliance/notify"
)

func TestForeseenTroubleNotifiesAgainWhenItComes(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.rule("r", notify.SystemTrouble, "d*", time.Minute, g.channel("ops"))
	for _, stage := range []string{"", "", "urgent", "urgent", "", "urgent"} {
		c := notify.Case{Key: "disk", Stage: stage, Due: true, Message: notify.ServerTrouble(condition.Disk, "1 MiB left")}
		g.must(g.s.Reconcile(ctx, map[*condition.Condition]notify.Standing{condition.Disk: {Cases: []notify.Case{c}}}))
	}
	defer g.run(g.s.Run)()
	m := g.out.await(1)[0]
	if m.Subject != "[one] Signalbox: disk space is low (2 times)" || !strings.Contains(m.Text, "1 MiB left") {
		t.Errorf("%s\n%s", m.Subject, m.Text)
	}
}

func TestTroubleIsSentWithoutTheDatabase(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.rule("r", notify.SystemTrouble, "", time.Minute, g.channel("ops"))
	g.must(g.db.Close())
	g.s.Trouble(ctx, condition.Database, "Writes fail.")
	g.s.WaitDirect(ctx)
	m := g.out.await(1)[0]
	if m.Subject != "[one] Signalbox: database writes are failing" {
		t.Error(m.Subject)
	}
}
