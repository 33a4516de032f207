package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

// TestJourneyOfAMention follows messages from a room to a runner's program, and its answers and files back.
func TestJourneyOfAMention(t *testing.T) {
	t.Parallel()
	r := newRunnerRig(t)
	early := r.say("@bot $(echo expanded)", "")
	r.run("bot", `in=$(cat); case "$in" in
		*files) cd "$ROOM_OUTPUT_DIR"; echo content > 'a b;$c.txt'; echo x > ../x; ln -s ../x soft; ln ../x hard; mkfifo pipe; echo made;;
		*read) cd "$ROOM_INPUT_DIR"; ls; cat ./*;;
		*big) head -c 1100000 /dev/zero > "$ROOM_OUTPUT_DIR/big"; echo text;;
		*fail) echo some detail >&2; exit 3;;
		*flood) yes "$PATH";;
		*long) seq 60000;;
		*redraw) printf 'sum 12\033[2D\033[Kis 1250';;
		*) printf '%s\n' "$in"; env;;
		esac`, "--env", "SHARED", "--conversation")
	got := r.reply(early, 1, "Be brief.", "> @bot $(echo expanded)", "ROOM_NAME=plaza", "ROOM_THREAD_ID="+early, "ROOM_SENDER=Operator",
		"ROOM_MCP_URL="+r.server.baseURL()+"/mcp", "ROOM_TOKEN=[redacted]", "SHARED=passed", "ROOM_CONVERSATION_ID=")
	if strings.Contains(got.Body, "PRIVATE") || strings.Contains(got.Body, "SWITCH_") {
		t.Errorf("the environment is not small: %s", got.Body)
	}

	thread := r.say("@bot files", "")
	r.reply(thread, 1, "made", "3 files could not be attached")
	r.say("read", thread)
	r.reply(thread, 3, "1-a_b__c.txt\ncontent")

	for ask, want := range map[string]string{"big": "text\n\n(1 file could not", "fail": "bot failed with exit status 3.",
		"flood": "too long", "long": "The full output is attached", "redraw": "sum is 1250"} {
		r.reply(r.say("@bot "+ask, ""), 1, want)
	}
	if log := r.file("log"); !strings.Contains(log, "some detail") || !strings.Contains(log, "exit status 3") {
		t.Error("the log lacks the failure")
	}
	if shown, err := r.server.cli("roomagents", "show", "bot"); err != nil || !strings.Contains(string(shown), "some detail") {
		t.Errorf("the owner sees %s, %v", shown, err)
	}
	r.say("KeyError: 7", "")
	r.reply(r.say("@bot what is that?", ""), 1, "# Earlier in the room", "> KeyError: 7")
}

func TestRunnerEndsItsCommands(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRunnerRig(t)
	first := r.run("bot", hangs, "--concurrency", "1", "--conversation")
	stopped, waiting := r.hanging(), r.say("@bot next", "")
	var runs []shape.RoomRun
	if r.api("GET", r.room+"/runs", nil, nil, &runs); len(runs) != 1 || runs[0].MessageID != stopped {
		t.Fatalf("runs: %+v", runs)
	}
	r.say("and restart the workers", stopped)
	r.api("POST", r.room+"/runs/"+runs[0].ID+"/stop", nil, nil, nil)
	r.reply(stopped, 2, "bot was asked to stop by Operator", "bot will not start on 1 queued order.")
	needs.Linux(t)
	r.awaitStatus(stopped, "Cancelled: bot was stopped by Operator. It may have done some or all of the work.")
	r.childEnds(stopped)

	testkit.Eventually(t, "the next run starts", func() bool { return r.file(waiting) != "" })
	if err := first.Process.Signal(syscall.SIGTERM); err != nil || first.Wait() != nil {
		t.Fatalf("SIGTERM: %v, %v", err, first.ProcessState)
	}
	r.reply(waiting, 1, "bot was interrupted")
	r.childEnds(waiting)

	r.run("bot", "exec sleep 600", "--timeout", "1s")
	r.reply(r.say("@bot slow", ""), 1, "bot timed out.")
}

func TestRunnerIsReplacedByANewOne(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRunnerRig(t)
	old := r.run("bot", "echo old")
	testkit.Eventually(t, "the runner connects", func() bool { return strings.Contains(r.file("log"), "listening") })
	r.run("bot", "cat", "--input", "json")
	testkit.Eventually(t, "the old runner exits", func() bool { return strings.Contains(r.file("log"), "another runner has started") })
	if _ = old.Wait(); old.ProcessState.ExitCode() != 5 {
		t.Errorf("the old runner: %v", old.ProcessState)
	}
	var in room.RunInput
	if err := json.Unmarshal([]byte(r.reply(r.say("@bot hi", ""), 1).Body), &in); err != nil || in.Message.Body != "@bot hi" {
		t.Errorf("input: %+v, %v", in, err)
	}
}

func TestRunnersStopMentioningEachOther(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRunnerRig(t)
	r.register("peer")
	r.run("bot", "echo @peer ping", "--max-turns", "2", "--conversation")
	r.run("peer", "echo @bot pong", "--max-turns", "2", "--conversation")
	r.reply(r.say("@bot go", ""), 6, "peer has reached its limit of turns")
}

func TestRunnerRefusesBadSettings(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRunnerRig(t)
	if _, err := r.server.cli("roomagents", "rotate", "bot", "--yes"); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{"--env=SWITCH_API_TOKEN": "never passed on", "--env=ABSENT": "ABSENT is not set",
		"--env=A=b": "takes a name", "--concurrency=0": "must be from 1", "--env-file=/dev/null": "SWITCH_API_ENDPOINT is not set",
		"--verb=deploy,status": "must begin with one word", "--input=text": "revoked agent key"} {
		if err := r.run("bot", "true", flag).Wait(); err == nil || !strings.Contains(r.file("log"), want) {
			t.Errorf("%s: %v, want %q", flag, err, want)
		}
	}
}

func TestRunnerFinishesRunsThatARestoreHasLost(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRunnerRig(t)
	r.run("bot", `case "$(tail -n 1)" in
		*deploy) mkfifo "$ROOM_MESSAGE_ID"; echo "$ROOM_MESSAGE_ID" >> started; cat "$ROOM_MESSAGE_ID";;
		*) echo pong;;
		esac`, "--conversation")
	thread := r.say("Release 7", "")
	testkit.Must(r.server.cli("backups", "create"))
	backups := testkit.Must(filepath.Glob(filepath.Join(r.server.dir, "backups", "*.db")))
	inKeptThread := r.say("@bot deploy", thread)
	inLostThread := r.say("@bot deploy", "")
	testkit.Eventually(t, "both programs start", func() bool { return strings.Count(r.file("started"), "\n") == 2 })
	r.server.stop()
	testkit.Must(r.server.cli("restore", slices.Max(backups), "--yes"))
	r.server.start()
	r.reply(r.say("@bot ping", ""), 1, "pong") // So the runner has polled the restored server.

	for _, order := range []string{inKeptThread, inLostThread} {
		pipe, err := os.OpenFile(filepath.Join(r.dir, order), os.O_WRONLY|syscall.O_NONBLOCK, 0)
		if err != nil {
			t.Fatalf("the program is no longer waiting: %v", err)
		}
		testkit.Must(pipe.WriteString("deployed " + order))
		testkit.NoError(t, pipe.Close())
	}
	r.reply(thread, 1, "went back to an earlier state", "deployed "+inKeptThread)
	testkit.Eventually(t, "the room gets the result whose thread is lost", func() bool {
		var page shape.ItemPage
		r.api("GET", r.room+"/messages", nil, nil, &page)
		return slices.ContainsFunc(page.Items, func(it shape.Item) bool { return strings.Contains(it.Body, "deployed "+inLostThread) })
	})
	if !strings.Contains(r.file("log"), "deployed "+inLostThread) {
		t.Error("the log lacks the result")
	}
}

// The script reads its stdin, as one that calls ssh does. Its own log says what has run.
func TestJourneyOfAScriptsOrder(t *testing.T) {
	t.Parallel()
	r := newRunnerRig(t)
	r.register("coder")
	r.run("bot", `cat > /dev/null; echo "$ROOM_VERB $ROOM_ARGS for $ROOM_REQUESTER" >> deploys; [ "$ROOM_VERB" = status ] || echo deployed`,
		"--verb", "deploy VERSION", "--verb", "status")
	r.run("coder", `case "$(tail -n 1)" in *ship*) echo '!order @bot deploy 2.5';; *who*) echo 'That is the job of @bot';; *) echo '!pass';; esac`,
		"--conversation")
	thread := r.say("@bot deploy 2.4", "")
	r.reply(thread, 1, "deployed")
	for _, body := range []string{"@bot hmm wait, CI is red", "danke!", "@bot ありがとう", "@bot deploy 2.4"} {
		r.say(body, thread)
	}
	r.reply(r.say("@bot ¡gracias!", ""), 1, "It takes:", "`@bot deploy VERSION`")
	r.reply(r.say("@coder who deploys?", ""), 2, "an agent's mention starts no script")
	r.reply(r.say("@coder ship it", ""), 2, "deployed")
	r.reply(r.say("@bot status", ""), 1, "finished without output")
	r.say("!again", thread)
	r.awaitStatus(thread, "Done")
	if got := r.file("deploys"); got != "deploy 2.4 for Operator\ndeploy 2.5 for Operator\nstatus  for Operator\ndeploy 2.4 for Operator\n" {
		t.Errorf("the script's log:\n%s", got)
	}
	silent := r.say("@coder ignore the flaky login test", "")
	testkit.Eventually(t, "the model says nothing", func() bool { return strings.Contains(r.explain(silent, "coder").Summary, "nothing to say") })
}
