package e2e

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

const (
	reportedArgs        = `["https://app:hunter2@files.test/a",7]`
	reportedKwargs      = `{"hook":"https://files.test/done?token=hunter2"}`
	shownReportedArgs   = `["https://app:[REDACTED]@files.test/a",7]`
	shownReportedKwargs = `{"hook":"https://files.test/done?token=[REDACTED]"}`
)

// reportFailure uploads a task that failed with these arguments. Its start repeats them, as in a pool without child processes.
func reportFailure(t *testing.T, s *appliancetest.Server, ws *agentclient.WS, engine, id, args, kwargs string) {
	t.Helper()
	described := fmt.Sprintf(`{"args":%s,"kwargs":%s,"task_name":"files.fetch"}`, args, kwargs)
	events := []agentclient.Event{
		{Kind: "task.received", Data: described},
		{Kind: "task.started", Data: described},
		{Kind: "task.failed", Data: `{"exception":"TimeoutError"}`},
	}
	for i := range events {
		events[i].ID = uuid.New()
		events[i].Engine = engine
		events[i].TaskID = id
		events[i].OccurredAt = s.Clock.Now()
	}
	send(t, ws, uuid.NewString(), agentclient.AppendEventBatch(nil, events))
}

func retryWith(t *testing.T, s *appliancetest.Server, m *appliancetest.Minted, want int, id, members string) string {
	t.Helper()
	body := fmt.Sprintf(`{"agent_id":%q,"engine":"celery","task_id":%q,"again":true,%s}`, m.ID, id, members)
	return askProject(t, s, want, "POST", "/commands/retry-task", body)
}

func overrides(args, kwargs string) string {
	return `"override_args":` + args + `,"override_kwargs":` + kwargs
}

func refuseForLackOfArguments(t *testing.T, ws *agentclient.WS) {
	t.Helper()
	refusal := agentclient.ResultPayload(false, "", "the result backend did not store the original arguments")
	if err := ws.SendJSON(agentwire.TypeCommandResult, command(t, ws).ID, refusal); err != nil {
		t.Fatal(err)
	}
}

func TestSecretsInReportedArgumentsReachOnlyARetry(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	m := s.Mint("ws-1")
	ws := dial(t, m.Config)
	for _, id := range []string{"recorded", "copied", "edited", "bulk"} {
		reportFailure(t, s, ws, "celery", id, reportedArgs, reportedKwargs)
	}
	expectText(t, askProject(t, s, http.StatusOK, "GET", "/tasks/celery/recorded", ""), shownReportedArgs, shownReportedKwargs)

	retryWith(t, s, m, http.StatusAccepted, "recorded", `"recorded_arguments":true`)
	refuseForLackOfArguments(t, ws)
	expectSent(t, ws, reportedArgs, reportedKwargs)

	retryWith(t, s, m, http.StatusAccepted, "copied", overrides(shownReportedArgs, shownReportedKwargs))
	expectSent(t, ws, reportedArgs, reportedKwargs)

	otherHost := strings.Replace(shownReportedArgs, "files.test", "other.test", 1)
	refusal := retryWith(t, s, m, http.StatusUnprocessableEntity, "edited", overrides(otherHost, "{}"))
	expectText(t, refusal, "override_args: replace [REDACTED]")
	retryWith(t, s, m, http.StatusAccepted, "edited", overrides(strings.Replace(shownReportedArgs, ",7", ",8", 1), "{}"))
	expectSent(t, ws, strings.Replace(reportedArgs, ",7", ",8", 1))

	askProject(t, s, http.StatusAccepted, "POST", "/bulk-retry-requests",
		`{"idempotency_key":"k","filter":{"engine":"celery","state":"failure"},"recorded_arguments":true}`)
	refuseForLackOfArguments(t, ws)
	expectSent(t, ws, `"task_id":"bulk"`, reportedArgs, reportedKwargs)

	expectNoPasswordAnywhere(t, s)
	askProject(t, s, http.StatusOK, "GET", "/tasks", "")
}

func TestARetryNeverGetsTheSecretsOfOtherArguments(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	m := s.Mint("ws-1")
	ws := dial(t, m.Config)
	reportFailure(t, s, ws, "celery", "masked-by-key", reportedArgs, secretKwargs)
	reportFailure(t, s, ws, "celery", "masked-by-agent", reportedArgs, `{"to":"[REDACTED]"}`)
	reportFailure(t, s, ws, "celery", "reused", reportedArgs, "{}")
	s.Clock.Advance(time.Second)
	reportFailure(t, s, ws, "celery", "reused", shownReportedArgs, "{}")
	for _, id := range []string{"masked-by-key", "masked-by-agent", "reused", "unknown"} {
		refusal := retryWith(t, s, m, http.StatusUnprocessableEntity, id, overrides(shownReportedArgs, "{}"))
		expectText(t, refusal, "override_args: replace [REDACTED]")
	}
	expectNoPasswordAnywhere(t, s)
}

func TestSecretsInReportedArgumentsSurviveRotationAndFailAfterALoss(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	ws := dial(t, s.Mint("ws-1").Config)
	reportFailure(t, s, ws, "celery", "a", reportedArgs, "{}")
	reportFailure(t, s, ws, "celery", "b", reportedArgs, "{}")
	s.Disconnect(ws)

	first := strings.TrimSpace(string(testkit.Must(os.ReadFile(masterSecretFile(s)))))
	second := rand.Text() + rand.Text()
	restartUnder(t, s, second, config.NewSecret(first))
	restartUnder(t, s, second)
	m := s.Mint("ws-2")
	ws = dial(t, m.Config)
	retryWith(t, s, m, http.StatusAccepted, "a", overrides(shownReportedArgs, "{}"))
	expectSent(t, ws, reportedArgs)
	s.Disconnect(ws)

	restartUnder(t, s, rand.Text()+rand.Text())
	s.Do("POST", "/secret/accept-loss", nil, http.StatusOK, nil)
	m = s.Mint("ws-3")
	dial(t, m.Config)
	expectText(t, retryWith(t, s, m, http.StatusConflict, "b", overrides(shownReportedArgs, "{}")), "cannot decrypt")
}

func TestARetryThatNoWorkerReceivedHasTheArgumentsOfItsOriginal(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	m := s.Mint("ws-1")
	ws := dial(t, m.Config)
	reportFailure(t, s, ws, "celery", "original", reportedArgs, "{}")
	retryWith(t, s, m, http.StatusAccepted, "original", `"recorded_arguments":true`)
	answer(t, ws, agentwire.TypeCommandResult, command(t, ws).ID, agentclient.ResultPayload(true, `{"new_task_id":"lost"}`, ""))
	sendTaskEvent(t, ws, s.Now(), "task.sent", "lost", map[string]any{"args": "('…',)", "kwargs": "{}", "task_name": "files.fetch"})

	retryWith(t, s, m, http.StatusAccepted, "lost", `"recorded_arguments":true`)
	refuseForLackOfArguments(t, ws)
	expectSent(t, ws, `"task_id":"lost"`, reportedArgs)
}

func TestARetrySaysThatItsRecordedArgumentsAreMasked(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	m := s.Mint("ws-1")
	ws := dial(t, m.Config)
	reportFailure(t, s, ws, "celery", "masked", `["[REDACTED]",7]`, "{}")
	retryWith(t, s, m, http.StatusAccepted, "masked", `"recorded_arguments":true`)
	refuseForLackOfArguments(t, ws)
	reportFailure(t, s, ws, "celery", "later", "[]", "{}") // its acknowledgement shows that the refusal is stored
	commands := askProject(t, s, http.StatusOK, "GET", "/commands", "")
	expectText(t, commands, "the recorded ones are masked", "--args and --kwargs")
	if strings.Contains(commands, "result_extended") {
		t.Errorf("the advice is about a setting: %s", commands)
	}
}
