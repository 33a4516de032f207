package console_test

import (
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
)

func TestAProjectWithOnlyCelerysEvents(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin := signedIn(t, s, "admin")
	admin.get("/p/default/agents/new").shows("Using Celery? Start with its broker.", "Create agent")
	admin.get("/p/default/brokers/new").shows("Listen to Celery’s events")

	b := s.ListenToCelery()
	admin.get("/p/default/agents/new").lacks("Start with its broker")
	admin.get("/p/default/tasks").shows("Signalbox is listening to Celery’s events.")
	b.Publish("w@vm", "worker-online", map[string]any{"freq": 600, "active": 0, "processed": 0})
	b.Publish("w@vm", "task-received", map[string]any{"uuid": "t", "name": hostile, "args": "('" + hostile + "',)", "kwargs": "{'token': 'hunter2'}"})
	b.Publish("w@vm", "task-failed", map[string]any{"uuid": "t", "exception": "KeyError('order')", "traceback": "KeyError: 'order'"})
	s.Eventually("the failure is stored", func() bool { return s.Count(`SELECT count(*) FROM failure_groups`) == 1 })

	const needsAgent = "To retry and cancel, let it control the broker, or add an agent"
	admin.get("/p/default/tasks/celery/t").shows(needsAgent, "as Celery prints them", hostile, "{'token': '[REDACTED]'}").lacks("Retry…", "hunter2")
	admin.get("/p/default/failures/"+uuid.MustParse(s.Text(`SELECT hex(id) FROM failure_groups`)).String()).
		shows(needsAgent).lacks("Retry 1", "Retry automatically")
	admin.get("/p/default/tasks?state=failure").shows(needsAgent).lacks("Retry all", "Run a task")
	admin.get("/p/default/schedules").shows("Running schedules needs an agent").lacks("New schedule")
	admin.get("/").shows("fails with KeyError").lacks("Retry")
	admin.get("/p/default/workers").shows("w@vm", "online").lacks("last seen")
	admin.get("/p/default/agents").lacks("Celery events")

	b.Refuses.Store(true)
	s.Eventually("the gap is open", func() bool { return s.Count(`SELECT count(*) FROM event_streams WHERE state = 'interrupted'`) == 1 })
	admin.get("/p/default/tasks").shows("has not been listening to Celery’s events since")
	admin.get("/p/default/trends").shows("Celery’s events had 1 gap in this period")
	admin.get("/p/default/queues").shows("Not listening to Celery’s events.", "1 gap")
}

func TestWithControlCommandsNeedNoAgent(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin := signedIn(t, s, "admin")
	b := s.ListenToCelery().Control()
	b.Publish("w@vm", "worker-online", map[string]any{"freq": 600, "active": 0, "processed": 0})
	b.Publish("w@vm", "task-received", map[string]any{"uuid": "t", "name": "pay"})
	s.Eventually("the task is stored", func() bool { return s.Count(`SELECT count(*) FROM tasks`) == 1 })

	worker := "/p/default/workers/" + uuid.MustParse(s.Text(`SELECT hex(id) FROM workers`)).String()
	admin.get(worker).shows("Resize pool…", "Restart…")
	admin.get(worker+"/restart").shows("Restart worker").lacks("No agent", "--agent")
	admin.post(worker + "/restart")
	admin.post("/p/default/tasks/celery/t/cancel")
	if n := s.Count(`SELECT count(*) FROM commands JOIN agents USING (agent_no) WHERE is_stream`); n != 2 {
		t.Errorf("the server has %d commands, want 2", n)
	}
}
