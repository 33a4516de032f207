package commands

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

func TestDepartedWorkersHideNobody(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Agent.OfflineAlertGrace = 0 }))
	run := func(line string) string {
		var out bytes.Buffer
		Execute(t.Context(), strings.Fields(line), cli.Stdio{Out: &out, Err: &out, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}, cli.Assets{})
		return strings.Join(strings.Fields(out.String()), " ")
	}
	want := func(line, lacks string, parts ...string) {
		t.Helper()
		out := run(line)
		for _, part := range parts {
			if !strings.Contains(out, part) {
				t.Errorf("%s lacks %q: %.1500s", line, part, out)
			}
		}
		if lacks != "" && strings.Contains(out, lacks) {
			t.Errorf("%s has %q: %.1500s", line, lacks, out)
		}
	}
	const departed = 5001
	s.WriteDepartedWorkers(departed)
	m := s.Mint("web")
	live, stopped := s.CeleryWorker(m, "zeta"), s.CeleryWorker(m, "stopped")
	_ = stopped.Close()
	events := []agentclient.Event{
		{ID: uuid.New(), Kind: "task.received", Engine: "celery", TaskID: "waits", OccurredAt: time.Now(), Data: `{"queue":"mail"}`},
		{ID: uuid.New(), Kind: "task.started", Engine: "celery", TaskID: "runs", OccurredAt: time.Now(), Data: `{"worker":"zeta"}`}}
	if err := live.Send(agentwire.TypeEventBatch, uuid.NewString(), agentclient.AppendEventBatch(nil, events)); err != nil {
		t.Fatal(err)
	}
	s.Eventually("the tasks and the shutdown", func() bool {
		return s.Count(`SELECT count(*) FROM tasks`) == 2 && strings.Contains(run("workers"), "stopped celery offline (shutdown)")
	})

	want("workers", "pod-", "zeta celery online zeta", "5001 departed workers are not shown")
	want("workers --all --limit 3", "pod-00002", "zeta", "pod-00001", "--cursor ")
	want("workers --all --search POD-0500", "zeta", "pod-05000", "pod-05001")
	want("workers --queue other", "zeta")
	want("workers show zeta", "task_time_limit", "pool: prefork, prefetch 8, time limit 90s", "celery:runs", "TASK mail.send", "task_acks_late")
	want("workers show pod-05001", "", "it was shut down")
	want("workers show pod", "", `no worker has the name or id "pod"`)
	want("tasks explain waits", "no worker for", "zeta", "it consumes the queue")
	want("status", "no worker")
	want("status", "is offline")

	var all shape.Page[shape.Worker]
	if err := json.Unmarshal([]byte(run("workers --json --limit 9999")), &all); err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, w := range all.Items {
		names[w.Name] = true
	}
	if len(names) != departed+2 || len(all.Items) != len(names) || all.NextCursor != nil {
		t.Errorf("the pages have %d workers, %d different", len(all.Items), len(names))
	}
	want("workers show "+all.Items[0].ID[:13], "", "name: zeta")
	var array []shape.Worker
	if s.Do("GET", "/projects/default/workers", nil, http.StatusOK, &array); len(array) != 5000 || array[0].Name != "zeta" {
		t.Errorf("the array has %d workers, the first is %s", len(array), array[0].Name)
	}

	_ = live.Abort()
	s.Eventually("the outage in the status", func() bool { return strings.Contains(run("status"), "worker zeta is offline") })
	want("status", "worker stopped", "queue mail has no worker")
}
