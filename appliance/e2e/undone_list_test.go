package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

func TestTheUndoneFilterAgreesWithTheCountsOfAGroup(t *testing.T) {
	const project = "/projects/default"
	r := newCatchAllRig(t, agentsMayPause)
	ws := dial(t, r.With(r.Mint("web"), retrier))
	run := func(id, end, exception string, order int) {
		sendEvent(t, ws, r.event("celery", "task.received", id, fmt.Sprintf(`{"task_name":"pay","args":[%d],"kwargs":{}}`, order)))
		sendEvent(t, ws, r.event("celery", end, id, `{"task_name":"pay","exception":"`+exception+`"}`))
	}
	retry := func(id string) {
		must(t, r.Try("POST", bulkPath, map[string]any{"filter": map[string]any{"task_ids": []string{id}}}, nil))
		answer(t, ws, agentwire.TypeCommandResult, command(t, ws).ID, agentclient.ResultPayload(true, `{"new_task_id":"`+id+`2"}`, ""))
	}
	wantListed := func(filter string, want map[string]string) {
		t.Helper()
		var page shape.Page[shape.Task]
		var counts shape.TaskCounts
		r.Do("GET", project+"/tasks?undone=true"+filter, nil, http.StatusOK, &page)
		r.Do("GET", project+"/task-counts?undone=true"+filter, nil, http.StatusOK, &counts)
		got := map[string]string{}
		for _, row := range page.Items {
			got[row.TaskID] = row.Undone
		}
		if !maps.Equal(got, want) || counts.Total != int64(len(want)) {
			t.Errorf("%q lists %v and counts %d, want %v", filter, got, counts.Total, want)
		}
	}
	for order, id := range []string{"done", "late", "same", "other", "queued", "left", "resent"} {
		run(id, "task.failed", "ConnectionError", order+1)
	}
	var groups shape.Page[shape.Failure]
	r.Do("GET", project+"/failures", nil, http.StatusOK, &groups)
	group := groups.Items[0].ID
	for _, id := range []string{"done", "late", "same", "other", "queued"} {
		retry(id)
	}
	r.pass(time.Second)
	run("done2", "task.succeeded", "", 1)
	run("late2", "task.failed", "ConnectionError", 2)
	run("same2", "task.failed", "ConnectionError", 3)
	run("other2", "task.failed", "KeyError", 4)
	run("by-the-application", "task.succeeded", "", 7)
	retry("late2")
	run("late22", "task.succeeded", "", 2)

	const notDone, sentAgain = "not_done", "seems_sent_again"
	wantListed("", map[string]string{"same2": notDone, "other2": notDone, "queued": notDone, "left": notDone, "resent": sentAgain})
	wantListed("&failure="+group, map[string]string{"same2": notDone, "other": notDone, "queued": notDone, "left": notDone, "resent": sentAgain})
	wantListed("&words=KeyError", map[string]string{"other2": notDone})
	wantListed("&state=success", map[string]string{})

	var resolved shape.ChangedFailure
	r.Do("POST", project+"/failures/"+group+"/resolve", nil, http.StatusOK, &resolved)
	if u := resolved.Undone; u == nil || u.NotDone != 4 || u.Next != "signalbox tasks list --undone --failure "+group+" --project default" {
		t.Errorf("resolving the group reports %+v", u)
	}
	var why shape.TaskExplanation
	r.Do("GET", project+"/tasks/celery/late/explain", nil, http.StatusOK, &why)
	if !slices.Contains(why.Sentences, "It was retried, and its last retry, task late22, succeeded.") {
		t.Errorf("the explanation is %q", why.Sentences)
	}
}

func TestLostAndExpiredTasksAreListedAsUndone(t *testing.T) {
	r := newCatchAllRig(t, agentsMayPause)
	ws := dial(t, r.With(r.Mint("web"), retrier))
	for id, kind := range map[string]string{"runs": "task.started", "orphaned": "task.started", "vanished": "task.received"} {
		sendEvent(t, ws, r.event("celery", kind, id, `{"task_name":"pay"}`))
	}
	sendEvent(t, ws, r.event("celery", "task.revoked", "expired", `{"task_name":"pay","expired":true}`))
	sendEvent(t, ws, r.event("celery", "task.revoked", "revoked", `{"task_name":"pay","expired":false}`))
	r.editDatabase(`UPDATE tasks SET lost_at = updated_at, lost_run = started_at, lost_reason = iif(task_id = 'vanished', 'in_gap', 'worker_offline'),
		state = iif(task_id = 'vanished', 'unknown', state) WHERE task_id IN ('orphaned', 'vanished')`)
	var page shape.Page[shape.Task]
	r.Do("GET", "/projects/default/tasks?undone=true", nil, http.StatusOK, &page)
	got := map[string]string{}
	for _, row := range page.Items {
		got[row.TaskID] = row.Undone
	}
	if want := map[string]string{"orphaned": "may_not_be_done", "vanished": "may_not_be_done", "expired": "not_done"}; !maps.Equal(got, want) {
		t.Errorf("listed %v, want %v", got, want)
	}
}

func TestABulkRetrySaysWhatItsMaximumLeftOut(t *testing.T) {
	r := newCatchAllRig(t, agentsMayPause)
	ws := dial(t, r.With(r.Mint("web"), retrier))
	for _, id := range []string{"a", "b", "c"} {
		sendEvent(t, ws, r.event("celery", "task.failed", id, `{"task_name":"pay it","exception":"ConnectionError"}`))
	}
	var bulk shape.BulkRetry
	must(t, r.Try("POST", bulkPath, map[string]any{"filter": map[string]any{"name": "pay it"}, "max": 1}, &bulk))
	var shown shape.BulkRetry
	r.Do("GET", bulkPath+"/"+bulk.ID, nil, http.StatusOK, &shown)
	for _, b := range []shape.BulkRetry{bulk, shown} {
		if b.BeyondMax != 2 || !hasParts(b.RestCommand, "signalbox bulk-retries start --name 'pay it' --state failure --until …--project default") {
			t.Errorf("%d are left for %q", b.BeyondMax, b.RestCommand)
		}
	}
	a := newAccessRig(t, r.Server)
	a.apiKey("root", "local", `"role":"admin"`)
	a.alsoInTheConsole("root")
	page := a.want(http.StatusOK, "root", "GET /console/p/default/bulk-retries/"+bulk.ID)
	if !hasParts(page, "2 more tasks matched and were left out…signalbox bulk-retries start --name") {
		t.Errorf("the page is %s", page)
	}
}

func TestBulkRetriesThatFailedForTheSameTasksShareAnEntry(t *testing.T) {
	r := newCatchAllRig(t, agentsMayPause)
	ws := dial(t, r.With(r.Mint("web"), retrier))
	sendEvent(t, ws, r.event("celery", "task.failed", "a", `{"task_name":"pay","exception":"ConnectionError"}`))
	var bulk shape.BulkRetry
	for range 2 {
		must(t, r.Try("POST", bulkPath, map[string]any{"filter": map[string]any{"name": "pay"}}, &bulk))
		answer(t, ws, agentwire.TypeCommandResult, command(t, ws).ID, agentclient.ResultPayload(false, "", "no such task"))
		r.Eventually("the bulk retry has ended", func() bool { return r.Count(`SELECT count(*) FROM bulk_retries WHERE is_open`) == 0 })
	}
	if got := r.entriesWith("a bulk retry has failed"); len(got) != 1 || got[0].ID.String() != bulk.ID {
		t.Errorf("listed: %+v", got)
	}
}

func (r *conditionRig) entriesWith(title string) []shape.Concern {
	r.t.Helper()
	var all struct{ Items []shape.Concern }
	r.Do("GET", "/attention", nil, http.StatusOK, &all)
	return slices.DeleteFunc(all.Items, func(c shape.Concern) bool { return !strings.Contains(c.Title, title) })
}

func TestAKilledWorkersAlertAccountsForEveryTaskThatItHeld(t *testing.T) {
	needs.WholeSuite(t)
	r := newCatchAllRig(t, agentsMayPause)
	m := r.Mint("prod")
	ws := r.CeleryWorker(m, "w@vm")
	report := func(kind, id, name string) {
		sendEvent(t, ws, r.event("celery", kind, id, `{"task_name":"`+name+`","worker":"w@vm","queue":"mail"}`))
	}
	other := r.CeleryWorker(m, "other@vm")
	otherHolds := func(id, queue string) {
		sendEvent(t, other, r.event("celery", "task.received", id, `{"task_name":"other","queue":"`+queue+`"}`))
	}
	otherHolds("earlier", "mail")
	r.pass(time.Second)
	for _, id := range []string{"label", "ship", "p1", "p2", "p3"} {
		report("task.received", id, id)
	}
	otherHolds("meanwhile", "stock")
	report("task.started", "label", "label")
	report("task.started", "ship", "ship")
	r.Abort(ws)
	r.pass(30 * time.Second)
	r.editDatabase(`UPDATE tasks SET lost_run = started_at, ack_mode = 2 WHERE task_id = 'label'`)
	r.always(func() { ws = r.CeleryWorker(m, "w@vm") })
	r.step = 30 * time.Second
	r.until("the verdicts", func() bool { return r.Count(`SELECT count(lost_at) FROM tasks`) == 5 })
	r.until("the message", func() bool {
		return hasParts(strings.Join(r.messages(), "\n"), "3 tasks are overdue…visibility_timeout")
	})

	got := strings.Join(r.messages(), "\n")
	for _, want := range []string{"2 tasks were lost on worker w@vm",
		"1 task (label): Its outcome is unknown: it was not acknowledged", "1 task (ship): "} {
		if !hasParts(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	const waiting = "overdue"
	if listed := r.entriesWith(waiting); len(listed) != 1 || listed[0].Count != 3 {
		t.Fatalf("listed: %+v", listed)
	}
	var tasks shape.Page[shape.Task]
	r.Do("GET", "/projects/default/tasks?undone=true&state=received", nil, http.StatusOK, &tasks)
	if len(tasks.Items) != 3 {
		t.Errorf("%d of them are undone", len(tasks.Items))
	}
	ws = r.CeleryWorker(m, "w@vm")
	r.pass(time.Second)
	for _, id := range []string{"p1", "p2", "p3"} {
		report("task.received", id, id)
	}
	if listed := r.entriesWith(waiting); len(listed) != 0 {
		t.Errorf("after their second delivery: %+v", listed)
	}
}

func TestAGroupOfMoreThanAThousandFailuresIsCountedExactly(t *testing.T) {
	r := newCatchAllRig(t, agentsMayPause)
	ws := dial(t, r.With(r.Mint("web"), retrier))
	for i := range 12 {
		failTasks(t, ws, fmt.Sprint("batch", i), 100, r.Now())
	}
	var groups shape.Page[shape.Failure]
	r.Do("GET", "/projects/default/failures", nil, http.StatusOK, &groups)
	var group shape.FailureDetail
	r.Do("GET", "/projects/default/failures/"+groups.Items[0].ID, nil, http.StatusOK, &group)
	if group.Undone == nil || group.Undone.Summary != "1200 tasks are not done" {
		t.Errorf("undone: %+v", group.Undone)
	}
	var counts shape.TaskCounts
	r.Do("GET", "/projects/default/task-counts?undone=true", nil, http.StatusOK, &counts)
	if counts.Total != 1200 {
		t.Errorf("the filter counts %d", counts.Total)
	}
}

func TestCancellingTheListedFailureSettlesItsWorkflow(t *testing.T) {
	r := newCatchAllRig(t, agentsMayPause)
	minted := r.Mint("web")
	ws := dial(t, r.With(minted, retrier))
	run := func(id, end string) {
		parent := map[string]string{"a": "first"}[id]
		sendEvent(t, ws, r.event("celery", "task.received", id, `{"task_name":"pay","args":[],"kwargs":{},"parent_task_id":"`+parent+`"}`))
		sendEvent(t, ws, r.event("celery", end, id, `{"task_name":"pay","exception":"KeyError"}`))
	}
	run("a", "task.failed")
	for _, retry := range [][2]string{{"a", "task.failed"}, {"a2", "task.succeeded"}} {
		id := retry[0]
		r.pass(time.Second)
		must(t, r.Try("POST", bulkPath, map[string]any{"filter": map[string]any{"task_ids": []string{id}}}, nil))
		answer(t, ws, agentwire.TypeCommandResult, command(t, ws).ID, agentclient.ResultPayload(true, `{"new_task_id":"`+id+`2"}`, ""))
		run(id+"2", retry[1])
	}
	var listed shape.Page[shape.Task]
	r.Do("GET", "/projects/default/tasks?undone=true", nil, http.StatusOK, &listed)
	if len(listed.Items) != 1 || listed.Items[0].TaskID != "a2" {
		t.Fatalf("listed %+v", listed.Items)
	}
	r.Issue(minted, "cancel-task", cancelFields("a2"))

	var groups shape.Page[shape.Failure]
	var resolved shape.ChangedFailure
	r.Do("GET", "/projects/default/failures", nil, http.StatusOK, &groups)
	r.Do("POST", "/projects/default/failures/"+groups.Items[0].ID+"/resolve", nil, http.StatusOK, &resolved)
	if u := resolved.Undone; u != nil && u.Next != "" {
		t.Errorf("the group still counts %+v", u)
	}
}

func TestAnOverdueTaskIsReportedUntilItIsDeliveredAgain(t *testing.T) {
	r := newCatchAllRig(t, agentsMayPause)
	web := r.Mint("web")
	sendEvent(t, dial(t, r.With(web, nil)), r.event("celery", "task.received", "held", `{"task_name":"remind"}`))
	r.editDatabase(`UPDATE tasks SET lost_at = updated_at + 1, lost_reason = 'overdue'`)
	const alert = "1 task is overdue…so a retry would run it twice"
	r.wantMessages(alert)
	var listed shape.Page[shape.Task]
	r.Do("GET", "/projects/default/tasks?undone=true", nil, http.StatusOK, &listed)
	if len(listed.Items) != 1 || listed.Items[0].Undone != "may_not_be_done" {
		t.Errorf("listed %+v", listed.Items)
	}

	sendEvent(t, dial(t, r.With(web, nil)), r.event("celery", "task.received", "held", `{"task_name":"remind"}`))
	r.wantMessages(alert, "Closed: ")
}
