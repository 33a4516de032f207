package e2e

import (
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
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
	runner = r.run("bot", script)
	r.reply(cut, 1, "bot was interrupted")
	var asked []string
	for n := range max(kills/8, 4) {
		for i := range 8 {
			asked = append(asked, r.say("@bot "+strconv.Itoa(i%2), ""))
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
			runner = r.run("bot", script)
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
