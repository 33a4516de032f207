package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

func TestAWaitingCommandIsExplainedAndCancelled(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	m := s.Mint(hostile)
	id := s.Issue(m, "cancel-task", map[string]any{"engine": "celery", "task_id": "t-1"}).ID
	const list = "/p/default/commands"
	operator, viewer, page := signedIn(t, s, "operator"), signedIn(t, s, "viewer"), list+"/"+id
	operator.get(list+"/"+id[:8]).shows("Cancel task celery:t-1 pending", "which has never connected", "it times out",
		"source './"+hostile+".env'", "Cancel command…").lacks(" ago)")
	viewer.get(list+"?status=pending").shows("celery:t-1", hostile, "commands list --state pending")
	viewer.get(page).shows().lacks("Cancel command…")
	viewer.post(page + "/cancel").is(http.StatusForbidden)
	operator.get(page+"/cancel").shows("it will not be sent", "Go back")
	operator.post(page+"/cancel").shows("The command was cancelled.", "It was cancelled").lacks("Cancel command…")
	operator.post(page+"/cancel").is(http.StatusConflict, "has already ended")
	viewer.get(list + "?status=pending").shows("No commands match")
	viewer.get(list + "/" + uuid.NewString()).is(http.StatusNotFound)
}

func TestARetrySaysHowItsTaskWent(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	m, operator := s.Mint("web"), signedIn(t, s, "operator")
	ws := appliancetest.Connect(t, m.Config)
	receive := func() string {
		f, err := ws.Receive()
		if err != nil {
			t.Fatal(err)
		}
		return f.ID
	}
	send := func(typ agentwire.Type, id, payload string) {
		if err := ws.SendJSON(typ, id, payload); err != nil {
			t.Fatal(err)
		}
	}
	report := func(kind, id string, age time.Duration) {
		send(agentwire.TypeEventBatch, uuid.NewString(), string(agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(),
			Kind: "task." + kind, Engine: "celery", TaskID: id, OccurredAt: s.Now().Add(-age),
			Data: `{"args":[1],"exception":"KeyError","kwargs":{},"task_name":"mail.send"}`}})))
		receive()
	}
	answer := func(newID, failure string) {
		send(agentwire.TypeCommandResult, receive(), agentclient.ResultPayload(failure == "", fmt.Sprintf(`{"new_task_id":%q}`, newID), failure))
	}
	var page string
	retry := func(id string) {
		report("received", id, time.Minute)
		report("failed", id, time.Minute)
		page = "/p/default/commands/" + s.Issue(m, "retry-task", map[string]any{"engine": "celery", "task_id": id, "recorded_arguments": true}).ID
	}
	says := func(text string) seen {
		t.Helper()
		s.Eventually(text, func() bool { return strings.Contains(operator.get(page).shows().text(), text) })
		return operator.get(page)
	}

	retry("first")
	answer("new", "")
	says("The retry was queued.").lacks("View task")
	report("started", "new", 0)
	says("The retry is running.")
	report("succeeded", "new", 0)
	says("The retry succeeded.").shows("Resolve the failure").target("/tasks/celery/new")

	retry("same-id")
	answer("same-id", "")
	says("It has not finished yet.")
	report("received", "same-id", 0)
	report("failed", "same-id", 0)
	says("The retry ran and failed. KeyError")

	retry("refused")
	answer("", hostile)
	says("The agent could not retry the task. " + hostile)

	retry("no-arguments")
	answer("", "the backend did not store the original arguments")
	says("The retry is on its way.")
	answer("new", "")
	says("The retry succeeded.").shows("View second command")
}
