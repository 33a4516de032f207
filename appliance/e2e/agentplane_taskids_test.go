package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

func TestEveryRouteTakesEveryFormOfATaskID(t *testing.T) {
	s := appliancetest.Start(t, configure(unlimited))
	one := s.Mint("one")
	ws := dial(t, s.With(one, retrier))
	const base = "/projects/default"
	type fields = map[string]any
	at := s.Now()
	fail := func(engine, id string) {
		at = at.Add(-time.Second) // the identity of an event holds its time, but not its engine
		send(t, ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(), Kind: "task.failed", Engine: engine,
			TaskID: id, OccurredAt: at, Data: `{}`}}))
	}
	expect := func(method, path string, body any, part string) {
		t.Helper()
		if status, got := s.Admin(method, path, body); !strings.Contains(string(got), part) {
			t.Fatalf("%s %s %v: %d %s, want %s", method, path, body, status, got, part)
		}
	}
	for i, id := range []string{uuid.NewString(), "order:7", "rq:8"} {
		fail("celery", id)
		var task struct{ ID string }
		s.Do("GET", base+"/tasks/celery/"+id, nil, http.StatusOK, &task)
		forms, named := []string{id, "celery:" + id, task.ID}, `"task_id":"`+id+`"`
		for _, form := range forms {
			for _, path := range []string{"/tasks/" + form, "/tasks/celery/" + form, "/tasks/" + form + "/tree", "/events?task_id=" + form,
				"/events/stream?follow=false&cursor=0&task_id=" + form} {
				expect("GET", base+path, nil, named)
			}
			for _, engine := range []any{nil, "celery"} {
				for _, route := range []string{"retry-task", "cancel-task"} {
					body := fields{"agent_id": one.ID, "engine": engine, "task_id": form}
					if route == "retry-task" {
						body["again"] = true
					}
					expect("POST", base+"/commands/"+route, body, `"target_id":"celery:`+id+`"`)
					if c := command(t, ws); !strings.Contains(string(c.Parameters), named) {
						t.Errorf("%s of %s sent %s", route, form, c.Parameters)
					}
				}
			}
		}
		expect("GET", base+"/tasks?search=celery:"+id, nil, named)
		filter := fields{"task_ids": forms}
		expect("POST", bulkPath, fields{"filter": filter, "dry_run": true, "skip_retried": false}, `"count":1`)
		expect("POST", base+"/commands", fields{"agent_id": one.ID, "action": "bulk_retry", "payload": fields{"filter": filter, "skip_retried": false}},
			`{"engine":"celery","task_ids":["`+id+`"]}`)
		command(t, ws)
		expect("POST", base+"/tasks/bulk-delete", fields{"task_ids": []string{forms[i]}}, `"deleted_count":1`)
	}
	fail("celery", "twin")
	fail("rq", "twin")
	expect("GET", base+"/tasks/twin", nil, "write celery:twin or rq:twin")
	expect("POST", base+"/commands/cancel-task", fields{"agent_id": one.ID, "task_id": "twin"}, "write celery:twin or rq:twin")
	expect("POST", base+"/commands/cancel-task", fields{"agent_id": one.ID, "engine": "celery", "task_id": "rq:twin"}, "of rq, not of celery")
	expect("POST", base+"/commands/cancel-task", fields{"agent_id": one.ID, "task_id": "nobody"}, "no task nobody is known")
	expect("POST", base+"/tasks/bulk-delete", fields{"task_ids": []string{"celery:nobody"}}, `"deleted_count":0`)
}

func TestBulkDeleteTakesAThousandIDs(t *testing.T) {
	s := appliancetest.Start(t, configure(unlimited))
	ws := dial(t, s.With(s.Mint("one"), retrier))
	var ids []string
	var events []agentclient.Event
	for i := range 1001 {
		id := fmt.Sprintf("%0200d", i) // the longest task id
		ids = append(ids, "celery:"+id)
		events = append(events, agentclient.Event{ID: uuid.New(), Kind: "task.succeeded", Engine: "celery", TaskID: id,
			OccurredAt: s.Now(), Data: `{}`})
	}
	for batch := range slices.Chunk(events, 200) {
		send(t, ws, batchID(), agentclient.AppendEventBatch(nil, batch))
	}
	const tasks = "/projects/default/tasks"
	var deleted shape.DeletedTasks
	var left shape.Page[shape.Task]
	s.Do("POST", tasks+"/bulk-delete", shape.DeleteTasks{TaskIDs: ids}, http.StatusUnprocessableEntity, nil)
	s.Do("POST", tasks+"/bulk-delete", shape.DeleteTasks{TaskIDs: ids[1:]}, http.StatusOK, &deleted)
	s.Do("GET", tasks, nil, http.StatusOK, &left)
	if deleted.DeletedCount != 1000 || len(left.Items) != 1 || left.Items[0].TaskID != events[0].TaskID {
		t.Errorf("deleted %d tasks and left %d, want all but the first", deleted.DeletedCount, len(left.Items))
	}
}
