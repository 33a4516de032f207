package console_test

import (
	"fmt"
	"testing"
	"time"

	"signalbox/transport/sim/agentclient"
)

func TestANewerCardReplacesTheOlderAndPushesOnce(t *testing.T) {
	t.Parallel()
	r := newPhoneRig(t)
	const asked = "Approval needed in ops: bot proposes to retry 2 tasks in project default"
	var cards []string
	for i := range 10 {
		r.fail(fmt.Sprint("celery:t", i), "mail.send", fmt.Sprint("to", i))
		cards = append(cards, r.propose("bulk_retry", r.idOf("failure_groups")))
		if i == 1 {
			r.delivered(asked)
		}
	}
	r.propose("retry", "t3") // a narrower card replaces nothing
	r.delivered(asked)
	r.has(2, `room_proposals WHERE state = 'pending'`)

	r.olga.post(cards[0]+"/approve").shows("A newer proposal replaces it.", "View newer proposal")
	r.has(0, "commands")
	r.fail("celery:unseen", "mail.send", "cc")
	r.olga.post(cards[9] + "/approve").shows("Approved by Olga")
	r.has(10, "bulk_retry_tasks")
	r.has(0, `bulk_retry_tasks WHERE task_id = 'unseen'`)
}

func TestReplacementsDoNotPutOffThePush(t *testing.T) {
	t.Parallel()
	r := newPhoneRig(t)
	r.proposeRetry("a")
	r.clock.By(5 * time.Second)
	r.fail("celery:b", "mail.send", "cc")
	r.propose("bulk_retry", r.idOf("failure_groups"))
	r.has(2, `notifications WHERE next_attempt_at = (SELECT min(next_attempt_at) FROM notifications)`)
}

func TestAnApprovalSkipsWhatWasRetriedMeanwhile(t *testing.T) {
	t.Parallel()
	r := newProposalRig(t)
	r.report("sent", "celery:step", map[string]any{"task_name": "mail.send", "parent_task_id": "first"})
	for _, id := range []string{"done", "doubtful", "running", "step", "plain"} {
		r.fail("celery:"+id, "mail.send", id)
	}
	all := r.propose("bulk_retry", r.idOf("failure_groups"))
	r.olga.get(r.room).shows("1 task may be a step of a workflow")
	r.olga.post(r.propose("retry", "done") + "/approve").shows()
	r.answer(`"task_id":"done"`, "done2", "")
	r.report("succeeded", "celery:done2", map[string]any{})
	r.olga.post(r.propose("retry", "doubtful") + "/approve").shows()
	r.answerWith("retry_task", indeterminate)
	r.roomSays("The retry is unconfirmed")
	r.olga.post(r.propose("retry", "running") + "/approve").shows()
	running := r.nextCommand(`"task_id":"running"`)

	r.olga.post(all + "/approve").shows("Skipped 1 task already retried; 1 task whose retry is unconfirmed and may have run; " +
		"1 task whose retry is in progress.")
	r.has(2, "bulk_retry_tasks")
	r.answerCommand(running, agentclient.ResultPayload(true, `{"new_task_id":"running2"}`, ""))
	r.report("succeeded", "celery:running2", map[string]any{})
	for _, id := range []string{"step", "plain"} {
		r.answer(`"task_id":"`+id+`"`, id+"2", "")
		r.report("succeeded", "celery:"+id+"2", map[string]any{})
	}
	r.roomSays("done. Of 2 tasks: 2 succeeded. 1 task may be a step of a workflow")
	r.has(5, `commands WHERE action = 'retry_task'`)
}

func TestAReplacedProposalContinuesItsAlert(t *testing.T) {
	t.Parallel()
	r := newPhoneRig(t)
	r.s.Room("alerts", r.bot)
	for _, id := range []string{"a", "b", "c"} {
		r.fail("celery:"+id, "mail.send", id)
	}
	r.disconnect()
	r.notifyRoom("needs_attention", "alerts")
	says := func(pattern string) {
		r.s.Eventually("the room says "+pattern, func() bool {
			r.clock.By(5 * time.Second)
			r.s.Appliance().CheckConditions(t.Context())
			return r.s.Count(`SELECT count(*) FROM room_items WHERE body GLOB ?`, pattern) > 0
		})
	}
	r.propose("retry", "a")
	says("*a proposal waits for approval in ops*")
	r.propose("bulk_retry", "", "task_ids", []string{"a", "b"})
	r.s.Appliance().CheckConditions(t.Context())
	r.olga.post(r.propose("bulk_retry", "", "task_ids", []string{"a", "b", "c"}) + "/decline").shows()
	says("*the proposal of bot to retry 3 tasks in project default was declined*")
	r.has(2, `notifications JOIN notification_channels USING (channel_no) WHERE name = 'alerts' AND body ->> '$.data.condition' = 'proposal_pending'`)
}
