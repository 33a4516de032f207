package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// cancelRig follows one task.
type cancelRig struct {
	*conditionRig
	agent *appliancetest.Minted
	ws    *agentclient.WS
	task  string
}

func newCancelRig(r *conditionRig) cancelRig {
	r.start()
	m := r.Mint("web")
	return cancelRig{r, m, dial(r.t, r.With(m, nil)), "t-42"}
}

func (r cancelRig) report(kind string) {
	event := agentclient.Event{ID: uuid.New(), Kind: "task." + kind, Engine: "celery", TaskID: r.task, OccurredAt: r.Now(),
		Data: `{"task_name":"mail.send"}`}
	send(r.t, r.ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{event}))
}

// play takes steps, a second apart. Each is "cancel" or a kind of event.
func (r cancelRig) play(steps string) {
	for step := range strings.FieldsSeq(steps) {
		r.advance(time.Second)
		if step != "cancel" {
			r.report(step)
			continue
		}
		r.Issue(r.agent, "cancel-task", cancelFields(r.task))
		answer(r.t, r.ws, agentwire.TypeCommandResult, command(r.t, r.ws).ID, agentclient.ResultPayload(true, "", ""))
		r.Eventually("the result", func() bool { return r.Count(`SELECT count(*) FROM commands WHERE completed_at IS NULL`) == 0 })
	}
}

func missedCancel(r *conditionRig) func() {
	first := newCancelRig(r)
	first.play("received cancel started succeeded")
	r.ends = notify.Expired
	r.second = func() func() {
		cancelRig{r, first.agent, dial(r.t, r.With(first.agent, nil)), "t-43"}.play("received cancel started succeeded")
		return func() { r.advance(24 * time.Hour) }
	}
	return func() { // messages would not outlast that day
		r.all.become(http.StatusOK, nil)
		r.awaitOpen(r.all, 2)
	}
}

func TestAMissedCancelIsReportedWithItsTask(t *testing.T) {
	t.Parallel()
	r := newCancelRig(&conditionRig{t: t, row: condition.CancelMissed})
	r.play("received cancel started")
	r.until("the catch-all's message", func() bool {
		return r.Count(`SELECT count(*) FROM notifications JOIN notification_rules r USING (rule_no)
			WHERE r.name = 'all' AND instr(body, 'mail.send') AND instr(body, 'celery:t-42')`) == 1
	})
}
