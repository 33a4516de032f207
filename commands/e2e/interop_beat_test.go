//go:build interop

package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// TestInteropBeat runs a real celery beat beside a real worker, stops it, and starts it again with one schedule fewer.
func TestInteropBeat(t *testing.T) {
	t.Parallel()
	r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery", serverArgs: []string{"--schedules-overdue-after=6s"}}, true)
	env := r.agentEnv(r.mint("beat"), "beat")
	startBeat := func(more ...string) *daemon {
		return r.startDaemon("beat", filepath.Join(filepath.Dir(r.tools.python), "celery"), append(more, env...), "-A", "beat", "beat",
			"--schedule", filepath.Join(r.dir, "beat-state"))
	}
	await := func(want string) (found map[string]shape.Schedule) {
		t.Helper()
		r.eventually(want, func() (bool, any) {
			var page shape.Page[shape.Schedule]
			r.look(&page, "schedules", "list")
			var got []string
			found = map[string]shape.Schedule{}
			for _, s := range page.Items {
				text := strings.TrimSpace(s.Name + " " + optional.Value(s.LastTaskState))
				if s.OverdueSince != nil {
					text += " overdue"
				}
				got, found[s.Name] = append(got, text), s
			}
			return strings.Join(got, ", ") == want, got
		})
		return found
	}
	beat := startBeat()
	all := await("broken failure, tick success, yearly")
	if s := all["yearly"]; s.ReportedBy == nil || s.Expression != "30 1 1 7 *" || s.Timezone != "Europe/Berlin" {
		t.Errorf("listed as %+v", s)
	}

	beat.stop()
	all = await("broken failure overdue, tick success overdue, yearly")
	if listed, ran := int(all["tick"].TotalRuns), r.runs()["tick"]; listed != ran {
		t.Errorf("%d runs are listed, and the application has counted %d", listed, ran)
	}
	if out, _, _ := r.tryCLI("status"); !strings.Contains(string(out), "2 schedules are overdue") {
		t.Errorf("status does not report it: %s", out)
	}
	startBeat("INTEROP_REPAIRED=1")
	await("tick success, yearly")
	r.eventually("status names the schedule that is gone", func() (bool, any) {
		out, _, _ := r.tryCLI("status")
		return strings.Contains(string(out), "schedule broken has disappeared from celery-beat"), string(out)
	})
	var deleted struct{ Deleted bool }
	r.cli(&deleted, "schedules", "delete", "broken", "--forget", "--yes")

	var queued struct {
		TaskID string `json:"task_id"`
	}
	r.cli(&queued, "tasks", "run", "app.add", "--args", "[2, 3]")
	r.eventually("the new task has succeeded", func() (bool, any) {
		task := r.tasks()[queued.TaskID]
		return task.State == "success", task
	})
	var registered []shape.RegisteredTask
	r.eventually("the worker has reported its tasks", func() (bool, any) {
		r.rest("GET", "/projects/default/registered-tasks", nil, &registered)
		return len(registered) > 0 && registered[0] == shape.RegisteredTask{Engine: "celery", Name: "app.add", Workers: 1}, registered
	})
}

func TestInteropTwoBeats(t *testing.T) {
	t.Parallel()
	r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery", serverArgs: []string{"--schedules-overdue-after=8s"}}, true)
	env := append(r.agentEnv(r.mint("beat"), "beat"), "INTEROP_REPAIRED=1")
	startBeat := func(name string) *daemon {
		return r.startDaemon(name, filepath.Join(filepath.Dir(r.tools.python), "celery"), env, "-A", "beat", "beat",
			"--schedule", filepath.Join(r.dir, name+"-state"))
	}
	awaitDoubled := func(want bool) {
		t.Helper()
		r.eventually(fmt.Sprint("status lists the schedule: ", want), func() (bool, any) {
			out, _, _ := r.tryCLI("status")
			return strings.Contains(string(out), "schedule tick runs more than once") == want, string(out)
		})
	}
	old := startBeat("old")
	startBeat("new")
	awaitDoubled(true)
	old.stop()
	awaitDoubled(false)
}

func TestInteropBeatEntriesAreDueWhenCeleryRunsThem(t *testing.T) {
	t.Parallel()
	tools := findTools(t)
	out, err := runProgram(t.Context(), nil, tools.python, "-B", filepath.Join(tools.source, "beat_forms.py"))
	var forms []struct {
		Expression string
		Runs       []time.Time
	}
	if err != nil || json.Unmarshal(out, &forms) != nil || len(forms) == 0 {
		t.Fatalf("%v: %.2000s", err, out)
	}
	for _, form := range forms {
		entry := schedule.Schedule{Scheduler: "celery-beat", ReportedBy: new(uuid.New()),
			Spec: schedule.Spec{Kind: schedule.Cron, Expression: form.Expression, Timezone: "UTC", DayRule: schedule.BothDays}}
		timing, err := entry.Timing()
		if err != nil {
			t.Errorf("%q: %v", form.Expression, err)
			continue
		}
		for i, want := range form.Runs[1:] {
			got, _ := timing.Next(form.Runs[i])
			if !got.Equal(want) {
				t.Errorf("%q after %v: due at %v, but Celery runs it at %v", form.Expression, form.Runs[i], got, want)
			}
		}
	}
}
