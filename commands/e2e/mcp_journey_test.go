package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

type withKey string

func (key withKey) RoundTrip(q *http.Request) (*http.Response, error) {
	q = q.Clone(q.Context())
	q.Close = true // the server is killed between calls
	q.Header.Set("Authorization", "Bearer "+string(key))
	return http.DefaultTransport.RoundTrip(q)
}

// serveAsHost is the official client in a process of its own. It makes the calls on stdin, and prints a line for each.
func serveAsHost(t *testing.T, url string) {
	session := testkit.Must(mcp.NewClient(&mcp.Implementation{Name: "host", Version: "1"}, nil).Connect(t.Context(),
		&mcp.StreamableClientTransport{Endpoint: url, HTTPClient: &http.Client{Transport: withKey(os.Getenv("HOST_KEY"))}}, nil))
	for calls := json.NewDecoder(os.Stdin); calls.More(); {
		var call mcp.CallToolParams
		testkit.NoError(t, calls.Decode(&call))
		fmt.Println(testkit.Must(session.CallTool(t.Context(), &call)).Content[0].(*mcp.TextContent).Text)
	}
}

type hostProcess struct {
	*exec.Cmd
	t       *testing.T
	calls   *json.Encoder
	results *bufio.Reader
	cursor  any
}

func (r *runnerRig) startHost(agent string) *hostProcess {
	key := regexp.MustCompile(`SWITCH_API_TOKEN=['"]?([^'"\s]+)`).FindStringSubmatch(r.file(agent + ".env"))[1]
	h := &hostProcess{Cmd: exec.Command(os.Args[0], "-test.run=^"+r.t.Name()+"$"), t: r.t}
	h.Env, h.Stderr = []string{"HOST_URL=" + r.server.baseURL() + "/mcp?tools=conversation", "HOST_KEY=" + key}, os.Stderr
	h.calls, h.results = json.NewEncoder(testkit.Must(h.StdinPipe())), bufio.NewReader(testkit.Must(h.StdoutPipe()))
	testkit.NoError(r.t, h.Start())
	r.t.Cleanup(func() { killRunner(h.Cmd) })
	return h
}

func (h *hostProcess) call(tool string, args map[string]any, want ...string) string {
	h.t.Helper()
	testkit.NoError(h.t, h.calls.Encode(mcp.CallToolParams{Name: tool, Arguments: args}))
	got, err := h.results.ReadString('\n')
	for _, text := range want {
		if err != nil || !strings.Contains(got, text) {
			h.t.Fatalf("%s returned %s, %v; want %s", tool, got, err, text)
		}
	}
	return got
}

func (h *hostProcess) waits(want ...string) {
	h.t.Helper()
	var got struct{ Cursor int64 }
	testkit.NoError(h.t, json.Unmarshal([]byte(h.call("wait_for_messages", map[string]any{"timeout_seconds": "0", "after": h.cursor}, want...)), &got))
	h.cursor = got.Cursor
}

// TestJourneyOfAnMCPHost is judged by the log of a script to which the host hands work.
func TestJourneyOfAnMCPHost(t *testing.T) {
	if url := os.Getenv("HOST_URL"); url != "" {
		serveAsHost(t, url)
		return
	}
	needs.Time(t)
	t.Parallel()
	const nothing = `"events":[]`
	r := newRunnerRig(t)
	r.register("coder")
	testkit.Must(r.server.cli("roomagents", "policy", "bot", "--owner-only"))
	r.api("POST", "/people", nil, shape.NewUser{Name: "Bob", Email: "bob@example.org"}, nil)
	testkit.Must(r.server.cli("rooms", "invite", "plaza", "--person", "bob@example.org"))
	r.run("bot", `echo "$ROOM_ARGS" >> deploys; echo deployed`)
	testkit.Eventually(t, "the runner connects", func() bool { return strings.Contains(r.file("log"), "listening") })
	r.reply(r.say("@bot deploy 1", ""), 1, "deployed")

	h := r.startHost("coder")
	state := func(message, want string) {
		t.Helper()
		var it shape.Item
		if r.api("GET", "/room-messages/"+message, nil, nil, &it); len(it.Orders) != 1 || string(it.Orders[0].State) != want {
			t.Fatalf("%q has the orders %+v, want one that is %s", it.Body, it.Orders, want)
		}
	}
	post := func(thread, body string) {
		h.call("post_message", map[string]any{"room_id": "plaza", "thread_id": thread, "body": body}, "event_id")
	}
	handOff := func(thread, body, want string) {
		t.Helper()
		h.call("send_targeted_message", map[string]any{"room_id": "plaza", "thread_id": thread, "body": body, "target_names": `["bot"]`}, want)
	}
	crash := func() {
		r.server.kill(0)
		r.server.start()
	}

	thread := r.say("CI is green", "")
	order := r.say("@coder ship it", thread)
	h.waits("@coder ship it", "CI is green", "Be brief.", `"name":"Operator"`)
	post(thread, "On it. That is the job of @bot")
	handOff(thread, "deploy 2", "event_id")
	r.reply(thread, 5, "deployed")
	for _, text := range []string{"hmm wait, CI is red", "danke!", "ありがとう"} {
		followUp := r.say(text, thread)
		h.waits(text, `"continues":true`)
		h.waits(nothing)
		state(followUp, "done")
	}
	state(order, "done")

	order = r.say("@coder ship 3", "")
	h.waits("ship 3")
	r.say("!stop", order)
	handOff(order, "deploy 3", "not_permitted")
	h.waits(`"cancelled":["`)
	state(order, "cancelled")

	testkit.Must(r.server.cli("rooms", "say", "plaza", "@coder ship 4", "--as", "bob@example.org"))
	h.waits("ship 4", `"name":"Bob"`)
	handOff("", "deploy 4", "not_permitted")
	handOff(thread, "deploy 4", "not_permitted")
	h.waits(nothing)

	order = r.say("@coder ship 5", "")
	crash()
	state(order, "queued")
	h.waits("ship 5")
	crash()
	state(order, "running")
	post(order, "on it")
	crash()
	handOff(order, "deploy 5", "event_id")
	r.reply(order, 3, "deployed")
	h.waits(nothing)
	crash()
	state(order, "done")

	order = r.say("@coder ship 6", "")
	replaceHost := func() {
		killRunner(h.Cmd)
		h = r.startHost("coder")
	}
	replaceHost()
	h.waits("ship 6")
	replaceHost()
	h.waits(nothing)
	state(order, "failed")
	r.reply(order, 1, "has not confirmed")
	r.say("!again", order)
	h.waits("ship 6")
	handOff(order, "deploy 6", "event_id")
	r.reply(order, 5, "deployed")
	replaceHost()
	h.waits(nothing)
	state(order, "done")

	if got := r.file("deploys"); got != "deploy 1\ndeploy 2\ndeploy 5\ndeploy 6\n" {
		t.Errorf("the script's log:\n%s", got)
	}
}
