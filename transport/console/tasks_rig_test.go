package console_test

import (
	"encoding/json"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

const (
	tasksAt     = "/p/default/tasks"
	celeryLacks = "cannot retry: the Celery result backend did not store the original arguments"
)

// taskRig is a server, an operator, and an agent that the test answers for.
type taskRig struct {
	*visitor
	ws *agentclient.WS
}

func newTaskRig(t testing.TB, options ...appliancetest.Option) *taskRig {
	s := appliancetest.Start(t, options...)
	ws := appliancetest.Connect(t, s.With(s.Mint("web-1"), func(c *agentclient.Config) {
		offers := []string{"retry_task", "cancel_task", "retry_by_reference_v1"}
		c.Engines, c.Capabilities = []string{"celery", "huey"}, map[string][]string{"celery": offers, "huey": offers}
	}))
	return &taskRig{signedIn(t, s, "operator"), ws}
}

// report sends an event about ENGINE:ID and waits until it is stored.
func (r *taskRig) report(kind, task string, data map[string]any) {
	r.t.Helper()
	const stored = `SELECT count(*) FROM events`
	before := r.s.Count(stored)
	engine, id, _ := strings.Cut(task, ":")
	text, _ := json.Marshal(data)
	batch := agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(), Kind: "task." + kind, Engine: engine, TaskID: id,
		OccurredAt: r.s.Now(), Data: string(text)}})
	if err := r.ws.SendJSON(agentwire.TypeEventBatch, uuid.NewString(), string(batch)); err != nil {
		r.t.Fatal(err)
	}
	r.s.Eventually("the event is stored", func() bool { return r.s.Count(stored) > before })
}

// fail lets a task fail that was called with 7 and a keyword argument.
func (r *taskRig) fail(task, name, keyword string) {
	r.t.Helper()
	r.report("received", task, map[string]any{"task_name": name, "queue": "mail", "args": []int{7}, "kwargs": map[string]int{keyword: 1}})
	r.report("started", task, map[string]any{"worker": "web@vm"})
	r.raise(task, name)
}

func (r *taskRig) raise(task, name string) {
	r.t.Helper()
	r.report("failed", task, map[string]any{"task_name": name, "exception": "Refused", "exception_message": "no " + name,
		"traceback": "Traceback (most recent call last):\n  File \"/v/site-packages/celery/trace.py\", line 1, in run\n    go()\n" +
			"  File \"/srv/app/mail.py\", line 2, in send\n    " + name + "\nRefused: no\n"})
}

// answer takes the next command, which must contain a text, and makes a new task or fails.
func (r *taskRig) answer(contains, newTask, failure string) {
	r.t.Helper()
	r.answerWith(contains, agentclient.ResultPayload(failure == "", `{"new_task_id":"`+newTask+`"}`, failure))
}

func (r *taskRig) answerWith(contains, result string) {
	r.t.Helper()
	r.answerCommand(r.nextCommand(contains), result)
}

// nextCommand receives one that must have a text in its action or parameters.
func (r *taskRig) nextCommand(contains string) (c agentclient.Command) {
	r.t.Helper()
	r.ws.Deadline(time.Now().Add(appliancetest.Wait))
	for c.ID == "" {
		f, err := r.ws.Receive()
		if err == nil && f.Type == agentwire.TypeCommand {
			c, err = agentclient.ReadCommand(&f)
		}
		if err != nil {
			r.t.Fatal(err)
		}
	}
	if got := c.Action + string(c.Parameters); !strings.Contains(got, contains) {
		r.t.Fatalf("the agent got %s, want %s", got, contains)
	}
	return c
}

func (r *taskRig) answerCommand(c agentclient.Command, result string) {
	r.t.Helper()
	if err := r.ws.SendJSON(agentwire.TypeCommandResult, c.ID, result); err != nil {
		r.t.Fatal(err)
	}
	r.s.Eventually("the command has ended", func() bool {
		return r.s.Count(`SELECT count(completed_at) FROM commands WHERE id = unhex(?, '-')`, c.ID) == 1
	})
}

func (r *taskRig) disconnect() {
	r.s.Disconnect(r.ws)
}

var taskFormValue = regexp.MustCompile(`<input type="(?:hidden|checkbox)" name="(\w+)"[^>]*? value="([^"]*)"|<textarea name="(\w+)"[^>]*>([^<]*)`)

// confirm sends a dialog as it stands, but for the given names and values.
func (r *taskRig) confirm(dialog seen, pairs ...string) seen {
	r.t.Helper()
	for _, m := range taskFormValue.FindAllStringSubmatch(dialog.html, -1) {
		pairs = append(pairs, m[1]+m[3], html.UnescapeString(m[2]+m[4]))
	}
	return r.post(dialog.path, pairs...)
}

func (r *taskRig) failureOf(name string) string {
	return "/p/default/failures/" + uuid.MustParse(r.s.Text(`SELECT hex(id) FROM failure_groups WHERE task_name = ?`, name)).String()
}
