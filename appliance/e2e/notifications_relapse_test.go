package e2e

import (
	"testing"
	"time"

	"signalbox/appliance/condition"
)

func TestARoomWithBothRulesHearsThatAFailureIsBack(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.TaskFailed}
	r.start()
	p := pairSlack(t, r.Server, r.Room("ops", r.RoomAgent("triage")))
	channel := r.create("/notifications/channels", map[string]any{"name": "ops", "kind": "room", "settings": map[string]any{"room": "ops"}})
	for trigger, seconds := range map[string]int{"task_failed": 3600, "needs_attention": 10} {
		r.create("/notifications/rules", map[string]any{"name": trigger, "trigger": trigger, "group_seconds": seconds, "channels": []string{channel}})
	}
	report := r.reporter()
	report(r.ended("mail.send", "task.failed", 3)...)
	r.Eventually("the alert", func() bool { return len(p.saying("Task failed")) == 1 })
	r.until("the ledger has it", func() bool {
		return r.Count(`SELECT count(*) FROM notification_cases WHERE channel_no > 0 AND condition = 'task_failed'`) > 0
	})
	r.pass(7 * time.Minute)
	report(r.ended("mail.send", "task.succeeded", 5)...)
	r.until("the all-clear", func() bool { return len(p.saying("succeeds again")) == 1 })

	report(r.ended("mail.send", "task.failed", 4)...)
	r.until("the return", func() bool { return len(p.saying("the last all-clear no longer holds")) == 1 })
	if back := p.saying("the last all-clear no longer holds")[0]; back.ThreadID != "" && !back.Broadcast {
		t.Errorf("it is hidden in a thread: %+v", p.Messages(p.channel))
	}
}
