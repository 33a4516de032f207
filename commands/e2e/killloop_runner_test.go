package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
)

// TestKillLoopRunner kills runner and server in turns while mentions are worked on. Each mention ends with one reply or one
// notice, no command runs twice or outlives its runner, and a kill of the server interrupts nothing.
func TestKillLoopRunner(t *testing.T) {
	kills, _ := strconv.Atoi(os.Getenv("SIGNALBOX_KILLS"))
	r := newRunnerRig(t)
	runner := r.run("bot", hangs)
	cut := r.hanging()
	killRunner(runner)
	r.childEnds(cut)

	const script = `echo "$ROOM_MESSAGE_ID" >> started; grep -q '> @bot 0' && echo x > "$ROOM_OUTPUT_DIR/x"; sleep 0.05; echo done`
	runner = r.run("bot", script, "--conversation")
	r.reply(cut, 1, "bot was interrupted")
	var asked []string
	for n := range max(kills/8, 4) {
		for i := range 8 {
			asked = append(asked, r.say(fmt.Sprintf("@bot %d %d", i%2, len(asked)), ""))
		}
		testkit.Eventually(t, "runs are under way", func() bool { return strings.Contains(r.file("started"), asked[len(asked)-4]) })
		after, want := rand.N(80*time.Millisecond), ""
		if n%2 == 0 {
			r.server.kill(after)
			r.server.start()
			want = "done"
		} else {
			<-time.After(after)
			killRunner(runner)
			runner = r.run("bot", script, "--conversation")
		}
		for _, id := range asked[len(asked)-8:] {
			r.reply(id, 1, want)
		}
	}
	killRunner(runner)
	started, interrupted := r.file("started"), 0
	for _, id := range asked {
		got, starts := r.replies(id, 1), strings.Count(started, id)
		if len(got) == 1 && starts <= 1 && strings.HasPrefix(got[0].Body, "bot was interrupted") {
			interrupted++
		} else if len(got) != 1 || starts != 1 || got[0].Body != "done" {
			t.Errorf("%s was started %d times and got %+v", id, starts, got)
		}
	}
	if strings.Contains(started, cut) {
		t.Error("the interrupted run was repeated")
	}
	t.Logf("%d mentions, %d interrupted", len(asked), interrupted)
}

// TestKillLoopStatesOfAnOrder kills the server, and then the runner, with an order in each state. The script's log says what has run.
func TestKillLoopStatesOfAnOrder(t *testing.T) {
	r := newRunnerRig(t)
	const script = `echo "$ROOM_ARGS" >> ran; case "$ROOM_ARGS" in
		fail) exit 1;;
		slow*) echo halfway > "$ROOM_PROGRESS"; ` + hangs + `;;
		*) echo ok;;
		esac`
	runner := r.run("bot", script)
	orders := map[string]string{}
	order := func(text, status string) {
		t.Helper()
		orders[text] = r.say("@bot "+text, "")
		r.awaitStatus(orders[text], status)
	}
	expect := func(statuses map[string]string) {
		t.Helper()
		for text, status := range statuses {
			r.awaitStatus(orders[text], status)
		}
	}
	killServer := func() {
		r.server.kill(0)
		r.server.start()
	}
	order("done", "Done")
	order("fail", "Failed")
	order("slow", "Running")
	for _, text := range []string{"cancelled", "paused", "queued", "unconfirmed"} {
		order(text, "Needs confirmation")
	}
	r.say("!stop", orders["cancelled"])
	r.say("!go", orders["paused"])
	r.say("warte kurz", orders["paused"])
	r.say("!go", orders["queued"])
	testkit.Eventually(t, "progress", func() bool {
		return slices.Contains(r.explain(orders["slow"], "bot").Sentences, "Its last progress: halfway")
	})
	want := map[string]string{"done": "Done", "fail": "Failed", "slow": "Running", "cancelled": "Cancelled", "paused": "Paused",
		"queued": "Queued: bot has this in place 1", "unconfirmed": "Needs confirmation"}
	killServer()
	expect(want)

	killRunner(runner)
	r.childEnds(orders["slow"])
	runner = r.run("bot", script)
	want["slow"], want["queued"] = "Failed: bot was interrupted", "Done"
	expect(want)

	order("slow again", "Needs confirmation")
	r.say("!go", orders["slow again"])
	testkit.Eventually(t, "the script starts", func() bool { return r.file(orders["slow again"]) != "" })
	testkit.NoError(t, runner.Process.Signal(syscall.SIGSTOP))
	r.say("!stop", orders["slow again"])
	killServer()
	r.awaitStatus(orders["slow again"], "Cancelling")
	killRunner(runner)
	r.childEnds(orders["slow again"])
	r.run("bot", script)
	r.say("!go", orders["paused"])
	want["slow again"], want["paused"] = "Cancelled", "Done"
	expect(want)
	if got := r.file("ran"); got != "done\nfail\nslow\nqueued\nslow again\npaused\n" {
		t.Errorf("the script's log:\n%s", got)
	}
}
