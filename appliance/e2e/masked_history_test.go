package e2e

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/sim/agentclient"
)

const (
	paymentArgs   = `["DE89370400440532013000",4111111111111111,"1234567812345670"]`
	paymentKwargs = `{"pin":"hunter2"}`
)

func expectNoPaymentData(t *testing.T, s *appliancetest.Server) {
	t.Helper()
	expectNoPasswordAnywhere(t, s)
	for _, suffix := range []string{"", "-wal"} {
		stored := string(testkit.Must(os.ReadFile(s.DatabasePath() + suffix)))
		if strings.Contains(stored, "DE89370400440532013000") || strings.Contains(stored, "4111111111111111") {
			t.Errorf("an IBAN or a card is in the database%s", suffix)
		}
	}
	expectText(t, askProject(t, s, http.StatusOK, "GET", "/tasks?words=1234567812345670", ""), `["[REDACTED]","[REDACTED]","1234567812345670"]`)
}

func TestPaymentDataIsMaskedAndStillRuns(t *testing.T) {
	s := appliancetest.Start(t, configure(func(c *config.Config) { c.Schedules.TriggerInterval = 0 }))
	m := s.Mint("ws-1")
	ws := dial(t, m.Config)
	for _, id := range []string{"new", "old"} {
		event := func(kind, data string) agentclient.Event {
			return agentclient.Event{ID: uuid.New(), Kind: kind, Engine: "celery", TaskID: id, OccurredAt: s.Now(), Data: data}
		}
		send(t, ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{
			event("task.received", `{"args":`+paymentArgs+`,"kwargs":{"iban":"DE89370400440532013000"},"task_name":"pay"}`),
			event("task.failed", `{"exception":"ValueError","traceback":"ValueError: card 4111111111111111, pin: 1234"}`)}))
	}
	retry := func(id string) {
		askProject(t, s, http.StatusAccepted, "POST", "/commands/retry-task", `{"agent_id":"`+fmt.Sprint(m.ID)+`","again":true,"engine":"celery","task_id":"`+id+
			`","override_args":["[REDACTED]","[REDACTED]","1234567812345670"],"override_kwargs":`+s.Text(`SELECT kwargs FROM tasks WHERE task_id = ?`, id)+`}`)
	}
	retry("new")
	expectSent(t, ws, paymentArgs)
	expectNoPaymentData(t, s)

	// The database becomes one that release 0.5.0 has left, with a run that waits for an agent.
	s.Disconnect(ws)
	id := scheduled(s, "celery")
	trigger(s, id)
	s.Stop()
	const failure = "ValueError: DE89370400440532013000 refused otp=hunter2"
	s.Write(`UPDATE schedules SET args = ?, kwargs = ?`, paymentArgs, paymentKwargs)
	s.Write(`UPDATE pending_fires SET payload = json_set(payload, '$.args', json(?), '$.kwargs', json(?))`, paymentArgs, paymentKwargs)
	s.Write(`UPDATE tasks SET args = ?, kwargs = ?, traceback = ?, sealed = NULL WHERE task_id = 'old'`, paymentArgs, paymentKwargs, failure)
	s.Write(`UPDATE events SET payload = json_set(payload, '$.args', json(?))`, paymentArgs)
	s.Write(`UPDATE failure_groups SET sample_traceback = ?`, failure)
	s.Write(`UPDATE commands SET error = substr(? || ' pin=1 ' || hex(zeroblob(600)), 1, 1024)`, failure)
	s.Write(`DELETE FROM meta WHERE key = 'masked_history'`)
	s.Write(`UPDATE meta SET value = CAST(json_set(CAST(value AS TEXT), '$.settings', substr(CAST(value AS TEXT) ->> 'settings', 3)) AS BLOB)
		WHERE key = 'sealed_arguments'`)
	s.Restart()
	expectNoPaymentData(t, s)

	ws = dial(t, s.With(m, nil))
	expectSent(t, ws, paymentArgs, paymentKwargs)
	trigger(s, id)
	expectSent(t, ws, paymentArgs, paymentKwargs)
	retry("old")
	expectSent(t, ws, paymentArgs, paymentKwargs)
}
