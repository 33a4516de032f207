package console_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

// BenchmarkFirstPage asks for the first 100 rows of every filter among a million tasks, events and commands. The time of an
// operation is that of the API with partial=true; console-ms is the console's page. The budget of both is 100 ms. whole-ms is one
// request without partial, which searches until the page is full.
func BenchmarkFirstPage(b *testing.B) {
	const rows, many, few, none = 1_000_000, 100, appliancetest.RareRows, 0
	s := appliancetest.Start(b)
	v := signedIn(b, s, "operator")
	idle := s.Mint("idle").ID.String()
	h := s.WriteHistory(rows)
	ago := func(d time.Duration) string { return url.QueryEscape(s.Now().Add(-d).UTC().Format(time.RFC3339)) }
	const oldest = "00000000-0000-4000-8000-00000000cafe"
	run := func(name, path string, hits int) {
		b.Run(name, func(b *testing.B) {
			get := func(more string) (p shape.Page[struct{}]) {
				s.Do("GET", "/projects/default/"+path+"&limit=100"+more, nil, http.StatusOK, &p)
				return p
			}
			began := time.Now()
			if got := len(get("").Items); got != hits {
				b.Fatalf("%d rows, want %d", got, hits)
			}
			whole := time.Since(began)
			for b.Loop() {
				if p := get("&partial=true"); len(p.Items) != hits && p.SearchedBackTo == nil {
					b.Fatalf("%d rows of %d, and no word of it", len(p.Items), hits)
				}
			}
			b.ReportMetric(whole.Seconds()*1000, "whole-ms")
			if !strings.HasPrefix(path, "events") { // they have no page of their own
				began = time.Now()
				for range b.N {
					v.get("/p/default/" + path)
				}
				b.ReportMetric(time.Since(began).Seconds()*1000/float64(b.N), "console-ms")
			}
		})
	}
	for _, c := range []struct{ list, filter, many, few, none string }{
		{"tasks", "name", "app.task7", "app.rare", "nothing"},
		{"tasks", "queue", "default", "rare", "nothing"},
		{"tasks", "worker", "web@vm", "rare@vm", "nothing"},
		{"tasks", "state", "success", "revoked", "retry"},
		{"tasks", "priority", "normal", "high", "low"},
		{"tasks", "search", "task7", "rare", "nothing"},
		{"tasks", "failure", h.Group.String(), h.RareGroup.String(), idle},
		{"tasks", "since", ago(3 * time.Hour), "", ago(time.Hour)},
		{"tasks", "until", ago(115 * time.Minute), "", ago(3 * time.Hour)},
		{"events", "kind", "task.failed", "task.revoked", "nothing"},
		{"events", "agent_id", h.Agent.String(), h.RareAgent.String(), idle},
		{"events", "engine", "celery", "", "rq"},
		{"events", "since", ago(3 * time.Hour), "", ago(time.Hour)},
		{"commands", "status", "completed", "failed", "timeout"},
		{"commands", "action", "cancel_task", "purge_queue", "retry_task"},
		{"commands", "agent_id", h.Agent.String(), h.RareAgent.String(), idle},
		{"commands", "since", ago(3 * time.Hour), "", ago(time.Hour)},
	} {
		name, path := c.list+"/"+c.filter, c.list+"?"+c.filter+"="
		run(name+"/many", path+c.many, many)
		if c.few != "" {
			run(name+"/few", path+c.few, few)
		}
		run(name+"/none", path+c.none, none)
	}
	run("tasks/all", "tasks?", many)
	run("tasks/failed", "tasks?state=failure", many)
	run("tasks/running", "tasks?state=started", none)
	run("tasks/failed and search", "tasks?state=failure&search=nothing", none)
	run("tasks/failure and name", "tasks?name=nothing&failure="+h.Group.String(), none)
	run("tasks/failure/long ago", "tasks?failure="+h.PastGroup.String(), many)
	run("events/task", "events?task_id=celery:"+oldest, 1)
	run("events/bare task id", "events?task_id="+oldest, 1)
	run("commands/pending", "commands?status=pending", none)

	s.Stop()
	s.Write(`UPDATE tasks SET state = 'failure', exception = 'Refused', traceback = hex(zeroblob(500000)) WHERE task_no > ?`, rows-100)
	s.Restart()
	run("tasks/tracebacks of 1 MB", "tasks?brief=true", many)
}
