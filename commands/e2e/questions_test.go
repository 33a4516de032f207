package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

// fakeModel adds the last line of its prompt to a file, and logs that it ran.
const fakeModel = `#!/bin/sh
tail -n 1 >> notes.txt
echo ran >> "$HOME/model.log"
echo "I added a note."
`

// TestCoderPushesWhatWasApproved runs coder.sh as docs/room-approvals.md prints it.
func TestCoderPushesWhatWasApproved(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRunnerRig(t)
	guide := testkit.Must(os.ReadFile("../../docs/room-approvals.md"))
	recipe := regexp.MustCompile("(?s)```sh title=\"coder.sh\"\n(.*?)```").FindSubmatch(guide)[1]
	for name, text := range map[string]string{"coder.sh": string(recipe), "claude": fakeModel,
		".gitconfig": "[user]\nname = Coder\nemail = coder@example.com\n[init]\ndefaultBranch = main\n"} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	shell := func(script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir, cmd.Env = r.dir, []string{"HOME=" + r.dir, "PATH=" + os.Getenv("PATH")}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	shell("ln -s " + r.server.binary + " signalbox; git init -q origin; git -C origin commit -q --allow-empty -m first; git clone -q origin repo")
	pushed := func() string { return shell("git -C origin for-each-ref --format='%(objectname)' refs/heads/agent") }
	start := func() *exec.Cmd {
		return r.run("bot", `HOME=$PWD PATH=$PWD:$PATH exec ./coder.sh`, "--conversation")
	}
	answer := func(card shape.Item, verb string) {
		t.Helper()
		if !r.signIn()(r.room+"/questions/"+card.ID+"/"+verb, nil) {
			t.Fatalf("cannot %s", verb)
		}
	}
	commitOf := func(card shape.Item) string { return regexp.MustCompile(`Push (\w+)`).FindStringSubmatch(card.Body)[1] }

	runner := start()
	thread, other := r.say("@bot eins", ""), r.say("@bot other", "")
	first, rejected := r.pendingIn(thread), r.pendingIn(other)
	if !strings.Contains(first.Body, "+> @bot eins") || strings.Contains(first.Body, "@bot other") {
		t.Errorf("the card does not show its own conversation's diff: %s", first.Body)
	}
	answer(rejected, "reject")
	r.awaitText(other, "I pushed nothing.")
	r.server.kill(0)
	r.server.start()
	shell(`for tree in worktrees/*; do echo unseen > "$tree/late.txt"; done`)
	if got := pushed(); got != "" {
		t.Fatalf("pushed without approval: %s", got)
	}
	answer(first, "approve")
	r.awaitText(thread, "Pushed "+commitOf(first))
	if got := pushed(); got != commitOf(first) {
		t.Errorf("pushed %q, shown %s", got, commitOf(first))
	}

	r.say("deux", thread)
	second := r.pendingIn(thread)
	killRunner(runner)
	start()
	r.awaitText(thread, "starts again")
	answer(second, "approve")
	r.awaitText(thread, "Pushed "+commitOf(second))
	if got := shell("git -C origin rev-list --branches=agent --not main"); got != commitOf(second)+"\n"+commitOf(first) {
		t.Errorf("the origin has %q", got)
	}
	if got := r.file("model.log"); got != "ran\nran\nran\n" {
		t.Errorf("the model's log for three messages: %q", got)
	}
}

func TestWaitingForApprovalIsNoTimeout(t *testing.T) {
	needs.Time(t)
	needs.WholeSuite(t)
	t.Parallel()
	r := newRunnerRig(t)
	r.run("bot", r.server.binary+` roomagents ask --expires 4s 'Deploy?'; echo "status $?" > result; exec sleep 600`, "--timeout", "3s")
	r.awaitText(r.say("@bot deploy", ""), "timed out")
	if got := r.file("result"); got != "status 1\n" {
		t.Errorf("the script logged %q", got)
	}
}

func (r *runnerRig) awaitItem(thread, what string, matches func(shape.Item) bool) (found shape.Item) {
	r.t.Helper()
	testkit.Eventually(r.t, what, func() bool {
		for _, found = range r.replies(thread, 0) {
			if matches(found) {
				return true
			}
		}
		return false
	})
	return found
}

func (r *runnerRig) pendingIn(thread string) shape.Item {
	r.t.Helper()
	return r.awaitItem(thread, "a question", func(it shape.Item) bool { return it.Question != nil && it.Question.State == "pending" })
}

func (r *runnerRig) awaitText(thread, text string) {
	r.t.Helper()
	r.awaitItem(thread, text, func(it shape.Item) bool { return strings.Contains(it.Body, text) })
}
