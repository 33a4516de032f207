//go:build interop

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/chat/chattest"
	"signalbox/transport/chat/matrix/matrixtest"
)

// TestInteropOneApprovalRepairsAnOutage has Celery's application count the runs, and Synapse the pushes to Ada's phone.
func TestInteropOneApprovalRepairsAnOutage(t *testing.T) {
	t.Parallel()
	const batches, each, stubborn, maxPushes = 10, 50, 20, 5
	const total = batches * each
	r := newOrdersRig(t)
	var agent struct {
		Key string `json:"api_key"`
	}
	r.rest("POST", "/room-agents", map[string]string{"name": "triage"}, &agent)
	r.says(cli.ExitOK, "", "rooms create ops --agent triage")
	r.says(cli.ExitOK, "", "roomagents grants add triage --project default --room ops")
	synapse := matrixtest.Start(t)
	bot := synapse.Register(t, "signalbox")
	ada := synapse.Register(t, "ada").CreateRoom("Ops", bot.ID)
	password := filepath.Join(t.TempDir(), "password")
	testkit.NoError(t, os.WriteFile(password, []byte(matrixtest.Password), 0o600))
	r.says(cli.ExitOK, "", "bridges create team --kind matrix --url %s --user signalbox --password-file %s --room ops --channel %s --yes",
		synapse.URL, password, ada.RoomID)
	r.says(cli.ExitOK, "", "notifications channels create ops --kind room --room ops")
	r.says(cli.ExitOK, "", "notifications rules create ops --trigger needs_attention --channel ops")
	// pushesUpTo returns what has notified Ada, once a message with that text has arrived.
	pushesUpTo := func(text string) (pushed []string) {
		var all []chattest.Message
		r.within(3*patience, "Matrix has "+text, func() (bool, any) {
			all = ada.Messages()
			return slices.ContainsFunc(all, func(m chattest.Message) bool { return strings.Contains(m.Text, text) && ada.Pushed(m.ID) }), all
		})
		for _, m := range all {
			if ada.Pushed(m.ID) {
				pushed = append(pushed, m.Text)
			}
		}
		return pushed
	}
	r.says(cli.ExitOK, "", "rooms say ops all-quiet")
	before := pushesUpTo("all-quiet")
	var rooms struct{ Items []shape.Named }
	r.look(&rooms, "rooms", "list")
	var room, card string
	for _, one := range rooms.Items {
		if one.Name == "ops" {
			room = "/rooms/" + one.ID
		}
	}

	wantRuns := map[string]int{}
	var groups struct{ Items []shape.Failure }
	for batch := range batches {
		var tasks []celeryTask
		for n := batch * each; n < (batch+1)*each; n++ {
			key, failures := fmt.Sprint("order-", n), 1
			if n < stubborn {
				failures = 2
			}
			tasks, wantRuns[key] = append(tasks, newTask("app.order", key, failures)), failures+1
		}
		r.send(tasks...)
		r.eventually("the batch has failed", func() (bool, any) {
			r.look(&groups, "failures", "list")
			return len(groups.Items) == 1 && groups.Items[0].Failures == int64((batch+1)*each), groups
		})
		var refusal string
		card, refusal = appliancetest.Propose(t, r.server.baseURL(), agent.Key,
			map[string]any{"room_id": "ops", "action": "bulk_retry", "id": groups.Items[0].ID})
		if refusal != "" {
			t.Fatal(refusal)
		}
	}
	if post := (&runnerRig{t: t, server: r.server}).signIn(); !post(room+"/proposals/"+card+"/approve", nil) {
		t.Fatal("the approval failed")
	}

	var newest shape.BulkRetry
	awaitOutcomes := func(want shape.BulkOutcomes) {
		r.within(3*patience, fmt.Sprintf("the outcomes are %+v", want), func() (bool, any) {
			var all struct{ Items []shape.BulkRetry }
			r.look(&all, "bulk-retries", "list")
			newest = all.Items[0]
			return newest.BulkOutcomes == want, newest
		})
	}
	awaitOutcomes(shape.BulkOutcomes{Succeeded: total - stubborn, FailedAgain: stubborn})
	pushed := pushesUpTo(fmt.Sprint(total-stubborn, " succeeded"))[len(before):]
	t.Logf("the outage caused these pushes: %.150q", pushed)
	if len(pushed) > maxPushes {
		t.Errorf("%d pushes, want at most %d", len(pushed), maxPushes)
	}
	r.says(cli.ExitOK, fmt.Sprintf("%d tasks are not done", stubborn), "failures show %s", groups.Items[0].ID)
	r.says(cli.ExitOK, "completed", "bulk-retries start --failed-again-in %s --count %d --yes --wait", newest.ID, stubborn)
	awaitOutcomes(shape.BulkOutcomes{Succeeded: stubborn})
	if shown := r.says(cli.ExitOK, "", "failures show %s", groups.Items[0].ID); strings.Contains(string(shown), `"undone"`) {
		t.Errorf("work is left: %s", shown)
	}
	runs := r.runs()
	for key, want := range wantRuns {
		if runs[key] != want {
			t.Errorf("%s ran %d times, want %d", key, runs[key], want)
		}
	}
}
