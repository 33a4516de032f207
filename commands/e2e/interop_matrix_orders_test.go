//go:build interop

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/chat/chattest"
	"signalbox/transport/chat/matrix/matrixtest"
)

// deployScript logs each start and end, and in between waits for a file.
const deployScript = `v=$(python3 -c 'import json, sys; print(json.load(sys.stdin)["message"]["body"].split()[-1])')
echo "start $v" >> deploys; while [ ! -e "finish-$v" ]; do sleep 0.1; done; echo "end $v" >> deploys; echo "deployed $v"`

// matrixTeam is a room that is paired with Matrix, where guests may address the script deployer.
type matrixTeam struct {
	*runnerRig
	ada, ben *matrixtest.Person
	botID    string
}

func newMatrixTeam(t *testing.T) *matrixTeam {
	r := newRunnerRig(t)
	r.register("deployer")
	synapse := matrixtest.Start(t, matrixtest.NoRateLimit)
	bot := synapse.Register(t, "signalbox")
	m := &matrixTeam{runnerRig: r, ada: synapse.Register(t, "ada").CreateRoom("Ops", bot.ID), ben: synapse.Register(t, "ben"), botID: bot.ID}
	m.ben.RoomID = m.ada.RoomID
	m.ada.InRoom("POST", "/invite", matrixtest.Object{"user_id": m.ben.ID})
	m.ben.InRoom("POST", "/join", matrixtest.Object{})
	r.api("POST", "/bridges", nil, map[string]string{"name": "team", "kind": "matrix", "url": synapse.URL, "token": bot.Token,
		"room_id": strings.TrimPrefix(r.room, "/rooms/"), "channel": m.ada.RoomID}, new(any))
	if out, err := r.server.cli("bridges", "allow", "team", "deployer"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(func() {
		t.Logf("the script's log: %q", r.file("deploys"))
		for _, seen := range m.ada.Messages() {
			t.Logf("%.6s in %.6s, pushed %-5v %s: %s", seen.ID, seen.ThreadID, m.ada.Pushed(seen.ID), seen.SenderID, seen.Text)
		}
	})
	return m
}

// said lists the bridge's messages in a thread that have a text, as Matrix now shows them.
func (m *matrixTeam) said(threadID, text string) []chattest.Message {
	return slices.DeleteFunc(m.ada.Messages(), func(seen chattest.Message) bool {
		return seen.SenderID != m.botID || seen.ThreadID != threadID || !strings.Contains(seen.Text, text)
	})
}

func (m *matrixTeam) hear(threadID, text string) (id string) {
	m.t.Helper()
	var found []chattest.Message
	testkit.Eventually(m.t, "Matrix shows "+text, func() bool {
		found = m.said(threadID, text)
		return len(found) > 0
	})
	return found[0].ID
}

// becomes waits until a status message is edited to a label.
func (m *matrixTeam) becomes(statusID, label string) {
	m.t.Helper()
	testkit.Eventually(m.t, "the status is "+label, func() bool {
		return slices.ContainsFunc(m.ada.Messages(), func(seen chattest.Message) bool {
			return seen.ID == statusID && strings.Contains(seen.Text, "**"+label+"** ·")
		})
	})
}

func (m *matrixTeam) finish(version string) {
	testkit.NoError(m.t, os.WriteFile(filepath.Join(m.dir, "finish-"+version), nil, 0o600))
}

func (m *matrixTeam) awaitLog(want string) {
	m.t.Helper()
	testkit.Eventually(m.t, "the script has logged "+want, func() bool { return m.file("deploys") == want })
}

// TestInteropMatrixOrders has a team deploy from their phones. The script's own log and the homeserver are the judges.
func TestInteropMatrixOrders(t *testing.T) {
	t.Parallel()
	m := newMatrixTeam(t)
	ada, ben := m.ada, m.ben
	m.run("deployer", deployScript, "--input", "json")
	m.run("bot", hangs)
	m.finish("0")
	m.reply(m.say("@deployer deploy 0", ""), 1)
	log := "start 0\nend 0\n"

	first := ada.Post("", "@deployer deploy 1")
	firstStatus := m.hear(first, "**Running**")
	second := ben.Post("", "@deployer deploy 2")
	secondStatus := m.hear(second, "place 1 of its queue")
	for _, reply := range []string{"hmm wait, CI is red", "warte, noch nicht", "ちょっと待って"} {
		ben.Post(second, reply)
		m.becomes(secondStatus, "Paused")
		ben.Send(matrixtest.Object{"msgtype": "m.text", "body": "!go",
			"m.relates_to": matrixtest.Object{"m.in_reply_to": matrixtest.Object{"event_id": secondStatus}}})
		m.becomes(secondStatus, "Queued")
	}
	ben.Edit(second, "@deployer deploy 2b")
	ada.Post(first, "@deployer hmm wait, CI is red")
	m.hear(first, "does not read replies")
	m.finish("1")
	m.becomes(firstStatus, "Done")
	ada.Post(first, "danke!")
	log += "start 1\nend 1\nstart 2b\n"
	m.awaitLog(log)

	ben.React(secondStatus, "🛑")
	m.becomes(secondStatus, "Cancelled")
	ben.Post(second, "!again")
	repeatedStatus := m.hear(second, "**Running**")
	log += "start 2b\n"
	m.awaitLog(log)
	ben.Delete(second)
	m.becomes(repeatedStatus, "Cancelled")

	// Guests may not address bot, so they cannot stop it either.
	m.hanging()
	foreign := m.hear("", "@bot hang")
	ben.React(foreign, "🛑")
	m.hear(foreign, "cancelled nothing")

	m.server.kill(0)
	reacted := ada.Post("", "@deployer deploy 3")
	ada.React(reacted, "🛑")
	ada.Delete(ada.Post("", "@deployer deploy 4"))
	ada.Post(ada.Post("", "@deployer deploy 5"), "!stop")
	paused := ada.Post("", "@deployer deploy 6")
	ada.Post(paused, "attends, pas encore")
	edited := ben.Post("", "@deployer deploy 7")
	ben.Edit(edited, "@deployer deploy 7b")
	m.server.start()
	m.hear(reacted, "**Cancelled**")
	m.hear(paused, "**Paused**")
	editedStatus := m.hear(edited, "**Running**")
	m.server.kill(0)
	m.server.start()
	m.finish("7b")
	m.becomes(editedStatus, "Done")
	m.awaitLog(log + "start 7b\nend 7b\n")
	m.hear(foreign, "**Running**")

	for thread, orders := range map[string]int{first: 1, second: 2, reacted: 1, paused: 1, edited: 1, foreign: 1} {
		statuses := m.said(thread, "** ·")
		if len(statuses) != orders || slices.ContainsFunc(statuses, func(s chattest.Message) bool { return ada.Pushed(s.ID) }) {
			t.Errorf("want %d quiet status messages, got %+v", orders, statuses)
		}
	}
}
