package e2e

import (
	"bytes"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/bench"
	"signalbox/transport/api/shape"
)

// runnerRig is the real server with the agent bot in the room plaza. Runners work in dir.
type runnerRig struct {
	t         *testing.T
	server    *process
	dir, room string
	target    bench.Target
	owner     *exec.Cmd // the server process that target talks to
}

func newRunnerRig(t *testing.T) *runnerRig {
	r := &runnerRig{t: t, server: newProcess(t, buildBinary(t)), dir: t.TempDir()}
	r.server.args = []string{"--room-media-size=1MiB"}
	r.server.start()
	var plaza shape.Named
	r.api("POST", "/rooms", nil, map[string]string{"name": "plaza", "instructions": "Be brief."}, &plaza)
	r.room = "/rooms/" + plaza.ID
	r.register("bot")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log of the runners:\n%s", tail([]byte(r.file("log")), 6000))
		}
	})
	return r
}

func (r *runnerRig) register(name string) {
	r.t.Helper()
	for _, args := range [][]string{{"roomagents", "register", name, "--open", "--out", filepath.Join(r.dir, name+".env")},
		{"rooms", "invite", "plaza", name}} {
		if out, err := r.server.cli(args...); err != nil {
			r.t.Fatalf("%v: %v: %s", args, err, out)
		}
	}
}

func (r *runnerRig) api(method, path string, query url.Values, body, out any) {
	r.t.Helper()
	if r.owner != r.server.cmd { // connections to a killed server are dead
		r.target, r.owner = r.server.target(), r.server.cmd
	}
	if err := r.target.API(r.t.Context(), method, path, query, body, out); err != nil {
		r.t.Fatal(err)
	}
}

// run starts a runner whose command is a shell script.
func (r *runnerRig) run(agent, script string, flags ...string) *exec.Cmd {
	r.t.Helper()
	log, err := os.OpenFile(filepath.Join(r.dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		r.t.Fatal(err)
	}
	defer log.Close()
	args := slices.Concat([]string{"roomagents", "run", "--env-file", agent + ".env"}, flags, []string{"--", "sh", "-c", script})
	cmd := exec.Command(r.server.binary, args...)
	cmd.Dir, cmd.Stderr = r.dir, log
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + r.server.dir, "PRIVATE=kept", "SHARED=passed"}
	if err := cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { killRunner(cmd) })
	return cmd
}

func killRunner(cmd *exec.Cmd) {
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

func (r *runnerRig) file(name string) string {
	content, _ := os.ReadFile(filepath.Join(r.dir, name))
	return string(content)
}

func (r *runnerRig) say(body, thread string) (id string) {
	r.t.Helper()
	var posted shape.Posted
	r.api("POST", r.room+"/messages", nil, shape.NewMessage{Body: body, ThreadID: thread, RequestID: uuid.NewString()}, &posted)
	return posted.Item.ID
}

// replies waits until the thread has at least n.
func (r *runnerRig) replies(thread string, n int) []shape.Item {
	r.t.Helper()
	var page shape.ItemPage
	testkit.Eventually(r.t, "replies in thread "+thread, func() bool {
		r.api("GET", r.room+"/messages", url.Values{"thread": {thread}}, nil, &page)
		return len(page.Items) > n
	})
	return page.Items[1:]
}

// reply waits for the thread's nth reply, which must hold the texts.
func (r *runnerRig) reply(thread string, n int, texts ...string) shape.Item {
	r.t.Helper()
	got := r.replies(thread, n)[n-1]
	for _, text := range texts {
		if !strings.Contains(got.Body, text) {
			r.t.Errorf("reply lacks %q:\n%s", text, got.Body)
		}
	}
	return got
}

func (r *runnerRig) explain(message, agent string) (e shape.ItemExplanation) {
	r.t.Helper()
	id := regexp.MustCompile(`SWITCH_AGENT_ID=\W?([\w-]+)`).FindStringSubmatch(r.file(agent + ".env"))[1]
	r.api("GET", "/rooms/messages/"+message+"/explain", url.Values{"agent": {id}}, nil, &e)
	return e
}

// awaitStatus waits until the status of bot's order for the message begins with the text.
func (r *runnerRig) awaitStatus(message, text string) {
	r.t.Helper()
	testkit.Eventually(r.t, "the status "+text, func() bool { return strings.HasPrefix(r.explain(message, "bot").Summary, text) })
}

// hangs is a command that ignores SIGTERM and waits for a child, whose process id it leaves in a file.
const hangs = `trap '' TERM; sleep 600 & echo $! > "$ROOM_MESSAGE_ID"; wait`

func (r *runnerRig) hanging() (message string) {
	r.t.Helper()
	message = r.say("@bot hang", "")
	testkit.Eventually(r.t, "the command starts", func() bool { return r.file(message) != "" })
	return message
}

func (r *runnerRig) childEnds(message string) {
	r.t.Helper()
	needs.Linux(r.t)
	testkit.Eventually(r.t, "the command's child ends", func() bool {
		stat, err := os.ReadFile("/proc/" + strings.TrimSpace(r.file(message)) + "/stat")
		return err != nil || bytes.Contains(stat, []byte(") Z "))
	})
}
