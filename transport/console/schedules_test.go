package console_test

import (
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestScheduleFromCreationToDeletion(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Date(2027, 3, 26, 12, 0, 0, 0, time.UTC)))
	v, viewer := signedIn(t, s, "operator"), signedIn(t, s, "viewer")
	const all = "/p/default/schedules"
	viewer.get(all).shows("No schedules yet", "signalbox schedules create").lacks("New schedule")
	viewer.get("/p/default/fires").shows("No runs yet")

	v.get(all+"/preview?kind=interval&expression=90m").shows("Fri 26 Mar, 13:30 UTC", "Fri 26 Mar, 19:30 UTC")
	v.get(all + "/preview?kind=clocked&expression=2030-06-01+08:00").shows("Sat 1 Jun 2030, 08:00 UTC")
	v.get(all + "/preview?kind=cron&expression=0+0+30+2+*").shows("never comes due")
	editor := v.choose(v.get(all), "New schedule").shows("Enter a timing")
	editor = v.fillIn(editor, "name", hostile, "task_name", hostile, "engine", "celery", "expression", "30 2 * * *",
		"timezone", "europe/berlin", "preview", "true").shows("Sat 27 Mar, 02:30 CET", "Sun 28 Mar, 03:00 CEST")
	v.get(all).shows("No schedules yet")
	editor = v.fillIn(editor, "args", "[1,").is(http.StatusUnprocessableEntity, "Must be JSON")
	p := v.fillIn(editor, "args", "[1]").shows("Saved "+hostile, "It has not run yet", "Wed 31 Mar, 02:30 CEST")
	if at := v.get(p.path[:len(all)+9]).path; at != p.path {
		t.Errorf("a prefix leads to %s", at)
	}

	viewer.get(p.path).shows(hostile).lacks("Run now", "Disable", "Edit", "Delete")
	for _, verb := range []string{"/edit", "/run", "/delete", "/disable"} {
		viewer.post(p.path + verb).is(http.StatusForbidden)
	}
	off := v.choose(p, "Disable").shows("None while the schedule is disabled")
	v.get(all + "?enabled=true").shows("No schedules match")
	v.choose(off, "Undo").shows("Next run: Sat 27 Mar")

	if at := v.fillIn(v.choose(p, "Run now")).path; !strings.HasPrefix(at, "/p/default/fires/") {
		t.Errorf("running it leads to %s", at)
	}
	v.get(all).shows("1 schedule is waiting for an agent")
	v.choose(v.get(p.path), "All runs").shows("waiting Run manually")

	s.Stop()
	s.Clock.Advance(72 * time.Hour)
	s.Restart()
	s.Eventually("the missed slots", func() bool { return s.Count(`SELECT count(*) FROM fires`) == 2 })
	v.get(p.path).shows("2 missed Sat 27 Mar, 02:30 CET to Sun 28 Mar, 03:00 CEST", "Catching up")

	confirm := v.fillIn(v.choose(p, "Delete"), "confirm", "other").is(http.StatusUnprocessableEntity)
	v.fillIn(confirm, "confirm", hostile).shows("No schedules yet")
}

func TestEditingAScheduleChangesOnlyWhatWasEdited(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v := signedIn(t, s, "operator")
	for _, scheduler := range []string{"signalbox", "celery-beat"} {
		var want, got shape.Schedule
		s.Do("POST", "/projects/default/schedules", map[string]any{"name": " a\u202eb", "engine": "celery", "task_name": "t", "kind": "interval",
			"expression": "3600", "queue": "q", "priority": "low", "source": "git", "source_hash": "h", "external_id": "x", "scheduler": scheduler,
			"args": []int{1}, "kwargs": json.RawMessage("{\"z\":2.0,\"a\":[12345678901234567890,\"<\u202e\"]}")}, http.StatusCreated, &want)
		record, page := "/projects/default/schedules/"+want.ID, "/p/default/schedules/"+want.ID
		editor := v.get(page + "/edit").shows(`\u202e`)
		s.Do("PATCH", record, map[string]any{"task_name": "meanwhile"}, http.StatusOK, &want)
		v.fillIn(editor, "queue", "", "args", "").shows("every 3600s")
		s.Do("GET", record, nil, http.StatusOK, &got)
		if want.Queue, want.Args, want.UpdatedAt = nil, []byte("[]"), got.UpdatedAt; !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v\nwant %+v", got, want)
		}
		if scheduler == "celery-beat" {
			refused := v.fillIn(v.get(page+"/delete"), "confirm", "a\ufffdb").is(http.StatusConflict, scheduler)
			v.fillIn(refused, "forget", "true").shows("Deleted").lacks(scheduler)
		}
	}
}

func TestScheduleEditorKeepsAMaskedSecret(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v := signedIn(t, s, "operator")
	var made shape.Schedule
	s.Do("POST", "/projects/default/schedules", map[string]any{"name": "a", "engine": "celery", "task_name": "t", "kind": "interval",
		"expression": "3600", "kwargs": map[string]string{"password": "hunter2"}}, http.StatusCreated, &made)
	editor := v.get("/p/default/schedules/" + made.ID + "/edit").shows("[REDACTED]").lacks("hunter2")
	v.fillIn(editor, "kwargs", `{"token": "[REDACTED]"}`).is(http.StatusUnprocessableEntity, "with the real value")
	v.fillIn(editor, "kwargs", `{"n": 1, "password": "[REDACTED]"}`).shows("every 3600s").lacks("hunter2")
	if s.Count(`SELECT count(*) FROM schedules WHERE kwargs ->> 'n' = 1 AND sealed IS NOT NULL`) != 1 {
		t.Error("the edit or the secret is lost")
	}
}

func TestScheduleEditorNamesTheKindOfATiming(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	uploadEvents(t, s.Mint("web"), "task.succeeded", "mail")
	v := signedIn(t, s, "operator")
	const all = "/p/default/schedules"
	for typed, want := range map[string]string{
		"kind=cron&expression=15m":              "set Repeat to “At a fixed interval”",
		"kind=cron&expression=2999-06-01+08:00": "set Repeat to “Only once”",
		"kind=interval&expression=@daily":       "set Repeat to “By cron expression”",
		"kind=cron&expression=30":               "The timing of a cron schedule must",
	} {
		v.get(all + "/preview?" + typed).shows(want)
	}
	editor := v.get(all + "/new")
	if !strings.Contains(editor.html, `<option value="job.mail"`) {
		t.Error("the editor does not suggest the known task")
	}
	editor = v.fillIn(editor, "name", "often", "task_name", "job.mail", "engine", "celery", "expression", "15m").
		is(http.StatusUnprocessableEntity, "“At a fixed interval”. Cron:").lacks("five fields")
	v.fillIn(editor, "kind", "interval").shows("Saved often")
}

func TestSchedulesSayWhatBecameOfThem(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Mint("web")
	create := func(name, kind, expression string) (made shape.Schedule) {
		s.Do("POST", "/projects/default/schedules", map[string]any{"name": name, "engine": "celery", "task_name": "t", "kind": kind,
			"expression": expression, "scheduler": "celery-beat"}, http.StatusCreated, &made)
		return made
	}
	hourly := create("hourly", "interval", "3600")
	s.Stop()
	now := s.Now().UnixMicro()
	s.Write(`UPDATE schedules SET seen_at = ?1, due_at = ?1, overdue_at = ?1`, now)
	s.Write(`INSERT INTO tasks (id, project_no, engine, task_id, name, priority, state, created_at, updated_at)
		VALUES (randomblob(16), 1, 'celery', 'late', 'other', 'normal', 'revoked', ?1, ?1)`, now)
	s.Write(`INSERT INTO events (id, project_no, agent_no, task_no, engine, task_id, kind, occurred_at, time_replaced, payload)
		SELECT randomblob(16), 1, 1, task_no, engine, task_id, 'task.revoked', ?1, 0, '{"expired":true}' FROM tasks`, now)
	s.Write(`INSERT INTO fires (id, fire_id, schedule_no, project_no, origin, status, scheduled_for, fired_at, acked_at, finished_at, task_id)
		SELECT randomblob(16), randomblob(16), schedule_no, 1, 'trigger', 'acked_success', ?1, ?1, ?1, ?1, 'late' FROM schedules`, now)
	s.Restart()

	v := signedIn(t, s, "operator")
	v.get("/").shows("hourly is overdue", "See why").lacks("Enable")
	v.get("/p/default/schedules/" + hourly.ID).shows("expired").lacks("cancelled")
	v.get("/p/default/schedules").lacks("not monitored")
	create("dusk", "solar", "sunset")
	v.get("/p/default/schedules").shows("not monitored")
}
