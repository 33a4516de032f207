package commands

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// TestFailureScripts runs testdata/failures against a real server with a connected agent: `fail TASK_ID NAME EXCEPTION [PARENT]`
// reports a failure and returns when it is stored, `group VAR` sets a variable to the beginning of the id of the one group that
// the last command listed, and `until PATTERN ARGS` repeats a command until it prints that. $HOOK takes webhooks.
// `report TASK_ID KIND...` reports other events, and `respond COMMAND_ID JSON` sends a command's result.
func TestFailureScripts(t *testing.T) {
	t.Parallel()
	type agentKey struct{}
	commands := scriptCommands()
	report := func(ts *testscript.TestScript, events ...agentclient.Event) {
		a := ts.Value(agentKey{}).(*agentclient.WS)
		ts.Check(a.Send(agentwire.TypeEventBatch, "batch-"+events[0].TaskID, agentclient.AppendEventBatch(nil, events)))
		for {
			f, err := a.Receive()
			ts.Check(err)
			acked := f.Type == agentwire.TypeEventBatchAck
			f.Release()
			if acked {
				return
			}
		}
	}
	commands["report"] = func(ts *testscript.TestScript, _ bool, args []string) {
		for _, kind := range args[1:] {
			report(ts, agentclient.Event{Kind: "task." + kind, Engine: "celery", TaskID: args[0], OccurredAt: time.Now(), Data: `{"task_name":"mail.send"}`})
		}
	}
	commands["respond"] = func(ts *testscript.TestScript, _ bool, args []string) {
		a := ts.Value(agentKey{}).(*agentclient.WS)
		ts.Check(a.SendJSON(agentwire.TypeCommandResult, args[0], args[1]))
	}
	commands["fail"] = func(ts *testscript.TestScript, _ bool, args []string) {
		data, err := json.Marshal(map[string]string{"task_name": args[1], "exception": args[2],
			"traceback": "Traceback (most recent call last):\n  File \"/srv/app/billing/tasks.py\", line 12, in charge\n    pay()\n" + args[2] + "\n"})
		ts.Check(err)
		late, _ := time.ParseDuration(ts.Getenv("LATE")) // unset: on time
		var events []agentclient.Event
		if len(args) > 3 {
			events = append(events, agentclient.Event{Kind: "task.received", Engine: "celery", TaskID: args[0], OccurredAt: time.Now(),
				Data: `{"args":[7],"parent_task_id":"` + args[3] + `","tags":["eu"],"task_name":"` + args[1] + `"}`})
		}
		events = append(events, agentclient.Event{Kind: "task.failed", Engine: "celery", TaskID: args[0], OccurredAt: time.Now().Add(-late), Data: string(data)})
		report(ts, events...)
	}
	commands["group"] = func(ts *testscript.TestScript, _ bool, args []string) {
		var doc struct {
			Items []shape.Failure `json:"items"`
		}
		ts.Check(json.Unmarshal([]byte(ts.ReadFile("stdout")), &doc))
		if len(doc.Items) != 1 {
			ts.Fatalf("%d groups, want one", len(doc.Items))
		}
		ts.Setenv(args[0], doc.Items[0].ID[:8])
	}
	commands["until"] = func(ts *testscript.TestScript, _ bool, args []string) {
		want := regexp.MustCompile(args[0])
		var out strings.Builder
		printed := func() bool {
			out.Reset()
			Execute(t.Context(), args[1:], cli.Stdio{Out: &out, Err: &out,
				Env: []string{"SIGNALBOX_DATA_DIR=" + ts.Getenv("SIGNALBOX_DATA_DIR")}}, cli.Assets{})
			return want.MatchString(out.String())
		}
		if !testkit.Within(appliancetest.Wait, printed) {
			ts.Fatalf("never printed %s, but:\n%s", want, &out)
		}
	}
	testscript.Run(t, testscript.Params{
		Dir:  "testdata/failures",
		Cmds: commands,
		Setup: func(env *testscript.Env) error {
			tb := env.T().(testing.TB)
			s := appliancetest.Start(tb)
			ws, err := agentclient.DialWS(tb.Context(), s.With(s.Mint("worker-1"), nil))
			if err != nil {
				return err
			}
			env.Defer(func() { _ = ws.Close() })
			env.Values[agentKey{}] = ws
			hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			env.Defer(hook.Close)
			env.Setenv("HOOK", hook.URL)
			env.Setenv("SIGNALBOX_DATA_DIR", s.Config.DataDir)
			return nil
		},
	})
}
