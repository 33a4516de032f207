//go:build interop

package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/chat/chattest"
	"signalbox/transport/chat/matrix/matrixtest"
)

// TestInteropMatrixOnAPhone has Ada hear of a failure in Matrix, link her account, ask the agent while the server is dead,
// approve on her phone, and read the outcome in Matrix. Synapse keeps its default limit on messages.
func TestInteropMatrixOnAPhone(t *testing.T) {
	t.Parallel()
	r := newTriageRig(t)
	synapse := matrixtest.Start(t)
	bot := synapse.Register(t, "signalbox")
	ada := synapse.Register(t, "ada").CreateRoom("Ops", bot.ID)
	r.server.env = append(r.server.env, "SIGNALBOX_SERVER_PUBLIC_URL=http://"+r.server.listen)
	r.server.start()
	r.setup = strings.Replace(r.setup, " --mention triage", "", 1) // the agent waits to be asked
	r.setup += fmt.Sprintf("echo '%s' | signalbox bridges create team --kind matrix --url %s --user signalbox --password-file - "+
		"--room ops --channel '%s' --yes\n", matrixtest.Password, synapse.URL, ada.RoomID)

	// hear waits for a message of the bridge, which must notify Ada's phone.
	hear := func(threadID, pattern string) chattest.Message {
		t.Helper()
		var found []chattest.Message
		r.eventually("Ada hears "+pattern, func() (bool, any) {
			all := ada.Messages()
			found = slices.DeleteFunc(slices.Clone(all), func(m chattest.Message) bool {
				return m.SenderID != bot.ID || m.ThreadID != threadID || !regexp.MustCompile(pattern).MatchString(m.Text)
			})
			return len(found) > 0 && ada.Pushed(found[0].ID), all
		})
		return found[0]
	}
	var alert, proposal chattest.Message
	r.play("room-matrix.js", browser.Favours{
		"hear of the failure": func([]string) any {
			alert = hear("", "the payment gateway did not answer")
			ada.Post(alert.ID, "@triage are you there?")
			return hear(alert.ID, "/console/bridges").Text
		},
		"send": func(args []string) any { return ada.Post("", args[0]) },
		"ask the agent": func([]string) any {
			r.server.kill(0)
			ada.Post(alert.ID, "@triage can we retry this?")
			r.server.start()
			hear(alert.ID, "I proposed a retry")
			proposal = hear("", "proposes to(?s:.*)/console/rooms/") // a request for approval is in the channel itself
			ada.Post(alert.ID, "approve")
			hear(alert.ID, "A reply approves nothing")
			r.eventually("the worker is back", func() (bool, any) { return r.logged("agent connected to") > 1, nil })
			return proposal.Text
		},
	})
	hear("", "Approved by Ada. The task succeeded")                          // the proposal, edited
	hear(alert.ID, "proposal .* The task succeeded(?s:.*)shop.charge.*1003") // and a new message, since an edit notifies nobody

	// Both directions keep their order, so whatever a crash repeats arrives before this answer.
	r.server.kill(0)
	r.server.start()
	hear(ada.Mention(bot.ID, "what else?"), "^triage: I only triage") // the failure above is not in this thread
	seen := map[string]bool{}
	for _, m := range ada.Messages() {
		if seen[m.ThreadID+m.Text] || m.SenderID == bot.ID && strings.Contains(m.Text, "can we retry") {
			t.Errorf("doubled or echoed in Matrix: %s", m.Text)
		}
		seen[m.ThreadID+m.Text] = true
	}
	r.checkConversation(regexp.MustCompile(`/rooms/[0-9a-f-]{36}`).FindString(proposal.Text))

	var deployer shape.RegisteredAgent
	r.rest("POST", "/room-agents", map[string]string{"name": "deployer"}, &deployer)
	r.says(cli.ExitOK, "", "rooms invite ops deployer")
	appliancetest.CallTool(t, r.server.baseURL(), deployer.APIKey, "ask_approval", map[string]any{"room_id": "ops", "question": "Deploy 2.4?"})
	ada.Post("", regexp.MustCompile(`!approve \d+`).FindString(hear("", "Deploy 2.4").Text))
	hear("", "approved by .?Ada")
}

// checkConversation checks the room's side: each question arrived once, and only those of the linked account were answered.
func (r *triageRig) checkConversation(roomPath string) {
	var page shape.ItemPage
	if err := r.server.target().API(r.t.Context(), "GET", roomPath+"/messages", nil, nil, &page); err != nil {
		r.t.Fatal(err)
	}
	var got []string
	for _, it := range page.Items {
		if it.Kind == "message" && !it.Automatic && it.Proposal == nil && !strings.Contains(it.Body, "stopped unexpectedly") {
			got = append(got, it.Sender.Name+": "+it.Body)
		}
	}
	want := []string{" failed", "guest ada:chat.test): @triage are you there?", "Ada: @triage can we retry this?", "I proposed a retry",
		"Ada: approve", "A reply approves nothing", "Ada: @triage: what else?", "triage: "}
	if !slices.EqualFunc(got, want, strings.Contains) {
		r.t.Errorf("the room has %q, want %q", got, want)
	}
}
