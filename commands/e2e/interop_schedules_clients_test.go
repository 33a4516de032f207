//go:build interop

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// scheduleDoc is what the commands about one schedule print.
type scheduleDoc struct {
	Schedule shape.WrittenSchedule `json:"schedule"`
}

// checkSchedulerControls: the controls have their effect in the schedulers that checkForeignSchedulers has started, and a
// record does not change where they have none.
func (r *rig) checkSchedulerControls() {
	r.t.Helper()
	var doc scheduleDoc
	for name, scheduler := range map[string]string{"nightly": "celery-beat", "controlled": "apscheduler", "unknown": "apscheduler"} {
		r.cli(&doc, "schedules", "create", name, "--scheduler", scheduler, "--engine", "celery", "--task", "app.count", "--every", "1h")
		if len(doc.Schedule.Warnings) > 0 {
			r.t.Errorf("%s is running, and warned of: %q", scheduler, doc.Schedule.Warnings)
		}
	}
	// On a busy machine the command line may stop waiting; the effect must come all the same.
	control := func(line, refusal string) {
		r.t.Helper()
		out, code, stderr := r.tryCLI(strings.Fields("schedules " + line)...)
		if code != cli.ExitTimeout && ((code == cli.ExitOK) != (refusal == "") || !strings.Contains(stderr+string(out), refusal)) {
			r.t.Fatalf("%s: exit code %d: %s%s", line, code, stderr, out)
		}
	}
	control("disable nightly", "list, trigger_now")
	control("disable unknown", "not found")
	control("delete unknown --yes", "does not know")
	for _, name := range []string{"nightly", "unknown"} {
		if r.cli(&doc, "schedules", "show", name); !doc.Schedule.IsEnabled {
			r.t.Errorf("%s is shown as disabled", name)
		}
	}
	control("trigger nightly", "")
	r.eventually("beat's task ran", func() (bool, any) { return r.runs()["beat"] == 1, nil })
	for _, c := range []struct{ line, job, record string }{
		{"disable controlled", "paused after 0", `"is_enabled":false`}, {"enable controlled", "due after 0", `"is_enabled":true`},
		{"trigger controlled", "due after 1", `"is_enabled":true`}, {"delete controlled --yes", "gone after 1", "no schedule"},
	} {
		control(c.line, "")
		r.eventually("the effect of "+c.line, func() (bool, any) {
			log, err := os.ReadFile(filepath.Join(r.dir, "schedulers.log"))
			told := strings.Split(string(log), "controlled is ")
			out, _, stderr := r.tryCLI("schedules", "show", "controlled")
			return err == nil && strings.HasPrefix(told[len(told)-1], c.job) && strings.Contains(stderr+string(out), c.record), string(out)
		})
	}
}

// checkDeclaredSchedules: what Django, Flask and FastAPI applications declare arrives and runs, and Celery's crontabs keep
// their days, also through `z4j-scheduler import`.
func (r *rig) checkDeclaredSchedules() {
	r.t.Helper()
	python, err := virtualEnvironment(filepath.Join(r.tools.source, "requirements-declared.txt"))
	if err != nil {
		r.t.Fatal(err)
	}
	var key struct {
		Token string `json:"token"`
	}
	r.rest("POST", "/api-keys", map[string]any{"name": "deploy", "role": "operator", "scopes": []string{"schedules:write"}}, &key)
	env := append(r.pythonEnv(), "PYTHONPATH="+r.tools.source+":"+r.pythonPath(), "INTEROP_KEY="+key.Token, "Z4J_HOME="+filepath.Join(r.dir, "web"),
		"Z4J_AUTOSTART=false") // an agent that connected for a moment could take a fire away with it
	for name, value := range r.mint("web").Env {
		env = append(env, name+"="+value)
	}
	for _, c := range []struct{ line, want string }{
		{"django z4j_reconcile --settings declared --json --dry-run", `"dry_run": true, "inserted": 2`},
		{"django z4j_reconcile --settings declared --json", `"dry_run": false, "inserted": 2`},
		{"declared flask", ""},
		{"declared fastapi", ""},
		{"z4j_scheduler import --from celery --celery-app declared:beat --project default --brain-url " + r.server.url +
			" --api-token " + key.Token, "inserted=1  updated=0  unchanged=0  failed=0"},
	} {
		if out, err := runProgram(r.t.Context(), env, python, strings.Fields("-m "+c.line)...); err != nil || !strings.Contains(string(out), c.want) {
			r.t.Fatalf("%.50s: %v: %s", c.line, err, out)
		}
	}
	var doc scheduleDoc
	for _, name := range []string{"django", "flask", "fastapi"} {
		r.cli(&doc, "schedules", "show", name)
		r.eventually("the schedule of "+name+" runs", func() (bool, any) { return r.runs()[name] > 0, doc })
		r.cli(&doc, "schedules", "disable", name)
	}
	// Notes on Mondays would be those of crontab's rule, by which it runs every day.
	if r.cli(&doc, "schedules", "show", "mondays"); doc.Schedule.NextRunAt.Std().Weekday() != time.Monday || len(doc.Schedule.Notes) > 0 {
		r.t.Errorf("Celery's Mondays became %+v", doc.Schedule)
	}
	r.mentions("stop that scheduler, then enable it", "status")
	r.cli(&doc, "schedules", "enable", "unlucky")
	if r.cli(&doc, "schedules", "show", "unlucky"); doc.Schedule.NextRunAt.Std().Format("Mon 2") != "Fri 13" {
		r.t.Errorf("Celery's Friday the 13th became %+v", doc.Schedule)
	}
}

// checkRestartOverSlots: a schedule that skips what it has missed loses no slot to a restart.
func (r *rig) checkRestartOverSlots() {
	r.t.Helper()
	path := r.schedule("steady", "1s")
	r.rest("PATCH", path, map[string]any{"catch_up": "skip"}, nil)
	r.server.stop()
	r.server.args = append(r.server.args, "--schedules-grace", "10m") // the machine may be slow
	r.server.start()
	back := time.Now()
	r.eventually("a slot after the restart has run", func() (bool, any) {
		rows, count := r.fired(path)
		return slices.ContainsFunc(rows, func(f fireSeen) bool { return f.Status == "acked_success" && f.ScheduledFor.After(back) }), count
	})
	r.rest("POST", path+"/disable", nil, nil)
	// Runs are counted, not results: one that the agent sends as the socket closes may be lost. And a slow agent that
	// is cut off while it submits a task submits that one again.
	r.eventually("every slot has run", func() (bool, any) {
		rows, count := r.fired(path)
		slices.SortFunc(rows, func(a, b fireSeen) int { return a.ScheduledFor.Compare(b.ScheduledFor) })
		slots := int(rows[len(rows)-1].ScheduledFor.Sub(rows[0].ScheduledFor)/time.Second) + 1
		ran := r.runs()["steady"]
		return len(rows) == slots && count["buffer_expired"] == 0 && (ran == slots || ran == slots+1), count
	})
}
