package rule

import (
	"strings"
	"testing"
	"time"
)

func TestNothingRetriesASettledTask(t *testing.T) {
	t.Parallel()
	settle := func(r *rig) { r.exec(`UPDATE tasks SET settled_at = finished_at`) }
	for name, play := range map[string]func(*rig){
		"before a rule is due":       func(r *rig) { r.rule(); r.fail("t"); settle(r); r.pass(time.Minute) },
		"while a rule's retry waits": func(r *rig) { r.rule(); r.fail("t"); r.pass(time.Minute); settle(r) },
		"before its turn in a bulk":  func(r *rig) { r.fail("t"); r.startBulk("celery:t"); settle(r); r.supply() },
		"while a bulk's retry waits": func(r *rig) { r.fail("t"); r.startBulk("celery:t"); r.supply(); settle(r) },
		"while a user's retry waits": func(r *rig) { r.fail("t"); r.issueRetry("celery:t"); settle(r) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			play(r)
			r.claim(0)
			r.pass(time.Second)
			if r.count(`SELECT count(settled_at) FROM tasks`) != 1 {
				t.Error("the task is no longer settled")
			}
			if strings.Contains(name, "rule") {
				r.expectSays(strings.Join(r.runs(), "\n"), "a user settled the task", true)
			}
		})
	}
}
