package rule

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/rawjson"
)

// reportCelery sends what z4j-celery 1.13 reported of a prefork worker of Celery 5.7.
func (r *rig) reportCelery() {
	r.t.Helper()
	for line := range strings.Lines(string(testkit.Must(os.ReadFile("../task/testdata/celery_events.jsonl")))) {
		var e object
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			r.t.Fatal(err)
		}
		e["occurred_at"] = rawjson.FormatTime(r.clock.Now())
		r.report(e)
	}
}

func TestExceptionPatternsOnRealEvents(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string]string{
		"smtplib.SMTPServerDisconnected":      "mail",
		"smtplib.*":                           "mail",
		"SMTP*":                               "mail",
		"requests.SMTPServerDisconnected":     "",
		"errors.Declined":                     "chain2 lines",
		"err*":                                "",
		"builtins.KeyError":                   "fanout1",
		"ExceptionGroup":                      "fanout1 fanout2 fanout3",
		"billiard.exceptions.WorkerLostError": "killed",
		"NotRegistered":                       "missing",
	} {
		r := newRig(t)
		r.rule("exception", pattern)
		r.reportCelery()
		var live []string
		for _, run := range testkit.Must(r.Runs(t.Context(), r.project.No, RunFilter{}, agent.Page{Limit: 100})) {
			live = append(live, run.Target)
		}
		slices.Sort(live)
		dry := testkit.Must(r.DryRun(t.Context(), admin, r.project, change("exception", pattern)))
		if strings.Join(live, " ") != want || dry.Fired != len(live) {
			t.Errorf("%s fires for %q, and %d times in a dry run; want %q", pattern, live, dry.Fired, want)
		}
	}
}

func TestRuleThatCannotMatchWarns(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.reportCelery()
	r.report(r.failure("cut", "shop.pay", "celery", "ConnectionError", "refused")...)
	for _, tt := range []struct{ field, pattern, want string }{
		{"exception", "KeyError: 'sku'", "can never fire"},
		{"exception", "KeyError|OSError", "can never fire"},
		{"exception", "ExceptionWithTraceback", "can never fire"},
		{"exception", "json.JSONDecodeError", "does not match json.decoder.JSONDecodeError"},
		{"exception", "declined", "does not match errors.Declined"},
		{"exception", "requests.exceptions.ConnectionError", "module is unknown"},
		{"task", "mail", "does not match shop.mail"},
		{"engine", "Celery", "does not match celery"},
		{"queue", "CELERY", "does not match celery"},
		{"exception", "json.decoder.JSONDecodeError", ""},
		{"exception", "NotYetSeen", ""},
		{"exception", "redis.*", ""},
		{"task", "shop.later", ""},
	} {
		c := change(tt.field, tt.pattern)
		testkit.Must(r.Import(t.Context(), admin, r.project, Import{Rules: []Change{c}}))
		got := strings.Join(testkit.Must(r.List(t.Context(), r.project.No))[0].Warnings, " ")
		notes := strings.Join(testkit.Must(r.DryRun(t.Context(), admin, r.project, c)).Notes, " ")
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") || !strings.Contains(notes, got) {
			t.Errorf("%s %s: the list warns %q, the dry run %q; want %q", tt.field, tt.pattern, got, notes, tt.want)
		}
	}
}

func TestStepsOfWorkflows(t *testing.T) {
	t.Parallel()
	t.Run("retried", func(t *testing.T) {
		r := newRig(t)
		r.rule("task", "shop.charge", "channels", toOps)
		r.reportCelery()
		if dry := testkit.Must(r.DryRun(t.Context(), admin, r.project, change("exception", "Declined"))); dry.Fired != 2 ||
			!strings.Contains(strings.Join(dry.Notes, " "), "1 task may be a step of a workflow") {
			t.Errorf("dry run: %+v", dry)
		}
		r.pass(30 * time.Second)
		c := r.claim(1)[0]
		if c.RuleName == nil || *c.RuleName != "r" {
			t.Error("the command does not name its rule")
		}
		r.answer(c, "again")
		r.report(r.event("task.succeeded", "again", object{}))
		r.pass(0)
		r.expect("helped: retry 1 of 3, task again, succeeded, but ran alone: any later steps of its chain or chord did not run")
		r.expectTold("automation rule r has retried shop.charge, but later steps may be undone")
	})
	t.Run("skipped", func(t *testing.T) {
		r := newRig(t)
		r.rule("exception", "Declined", "skip_steps", true)
		r.reportCelery()
		if dry := testkit.Must(r.DryRun(t.Context(), admin, r.project, change("exception", "Declined", "skip_steps", true))); dry.Fired != 1 {
			t.Errorf("dry run: %+v", dry)
		}
		r.report(r.event("task.failed", "late", object{"task_name": "shop.charge", "exception": "Declined"}))
		r.report(r.event("task.received", "late", object{"task_name": "shop.charge", "parent_task_id": "p", "root_task_id": "p"}))
		r.pass(30 * time.Second)
		if c := r.claim(1)[0]; *c.TargetID != "celery:lines" {
			t.Errorf("retried %s", *c.TargetID)
		}
		r.expect("acting: issued retry 1 of 3", "skipped: it is or may be a step of a workflow")
	})
}

func TestRuleThatMissesSomeOfItsExceptionsWarns(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	const head = "Traceback (most recent call last):\n  File \"/app/tasks.py\", line 1, in run\n"
	for _, f := range []struct{ task, class, tail string }{
		{"db.slow", "OperationalError", "    query()\nsqlalchemy.exc.OperationalError: timeout\n"},
		{"db.down", "OperationalError", "    connect(\n[... traceback truncated ...]"},
		{"api.call", "HTTPError", "    raise HTTPStatusError(message, request=request, response=self)\nhttpx.HTTPError: 429\n"},
	} {
		r.report(r.event("task.received", "id-"+f.task, object{"task_name": f.task}),
			r.event("task.failed", "id-"+f.task, object{"exception": f.class, "traceback": head + f.tail}))
	}
	for _, tt := range []struct{ task, exception, want string }{
		{"*", "sqlalchemy.exc.OperationalError", "of task db.down"},
		{"*", "sqlalchemy.*", "of task db.down"},
		{"*", "HTTPStatusError", "reported as HTTPError"},
		{"*", "httpx.HTTPStatusError", "reported as HTTPError"},
		{"db.slow", "sqlalchemy.exc.OperationalError", ""},
		{"*", "OperationalError", ""},
		{"*", "HTTP*", ""},
		{"*", "httpx.*", ""},
		{"*", "redis.*", ""},
	} {
		testkit.Must(r.Import(t.Context(), admin, r.project, Import{Rules: []Change{change("task", tt.task, "exception", tt.exception)}}))
		got := strings.Join(testkit.Must(r.List(t.Context(), r.project.No))[0].Warnings, " ")
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s of %s: warns %q, want %q", tt.exception, tt.task, got, tt.want)
		}
	}
}
