package fire_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/held"
	"signalbox/store"
)

const mayHaveRunSinceBackup = "may have been run since the backup"

func (r *watchRig) restore() {
	r.clock.Advance(time.Second)
	r.update(held.NoteRestore)
	r.update(fire.HeldWork{Fires: r.fires, Scheduler: r.scheduler()}.Hold)
}

func (r *watchRig) explainNewest() string {
	explained := testkit.Must(r.fires.Explain(r.t.Context(), r.project.No, r.newestRun().FireID))
	return fmt.Sprint(explained.Sentences)
}

func (r *watchRig) overdue() (o fire.Overdue) {
	testkit.NoError(r.t, r.db.View(r.t.Context(), func(tx store.Reader) error {
		s := testkit.Must(schedule.ByID(tx, r.project.No, r.id))
		o = testkit.Must(fire.ExplainOverdue(tx, &s))
		return nil
	}))
	return o
}

func TestAdviceToRepeatARunFromBeforeARestoreWarns(t *testing.T) {
	t.Parallel()
	for name, cause := range map[string]func(*watchRig){
		"the agent fails": (*watchRig).failSlot,
		"no agent takes its command": func(r *watchRig) {
			r.agent("web", agent.Online, "celery")
			r.decideAfter(time.Minute)
			r.clock.Advance(2 * time.Minute)
			testkit.Must(r.cmds.SweepTimeouts(r.t.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newOneTimeRig(t)
			cause(r)
			r.pass(grace + time.Minute)
			r.restore()
			r.wantExplained(mayHaveRunSinceBackup, "schedules trigger")
			for _, text := range []string{r.overdue().Why, r.explainNewest()} {
				if !strings.Contains(text, mayHaveRunSinceBackup) {
					t.Errorf("no warning in %q", text)
				}
			}
		})
	}
}

func TestAdviceToRepeatARunFromAfterARestoreDoesNotWarn(t *testing.T) {
	t.Parallel()
	r := newOneTimeRig(t)
	r.restore()
	r.failSlot()
	r.pass(grace + time.Minute)
	for _, text := range []string{r.overdue().String(), r.explainNewest()} {
		if strings.Contains(text, mayHaveRunSinceBackup) || !strings.Contains(text, "schedules trigger") {
			t.Errorf("wrong advice: %q", text)
		}
	}
}
