package e2e

import (
	"context"
	"net/url"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

// TestJourneyOfAFailedTask follows a task from its failure, through a crash of the server, to a retry from the command line.
func TestJourneyOfAFailedTask(t *testing.T) {
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	worker := server.mint("worker")
	worker.cfg.Capabilities = map[string][]string{"celery": {"retry_task", "retry_by_reference_v1"}}
	worker.failTasks(t, 2)

	server.kill(0)
	server.start()
	api := server.target().API
	var failed shape.Page[shape.Task]
	testkit.NoError(t, api(t.Context(), "GET", "/projects/default/tasks", url.Values{"state": {"failure"}}, nil, &failed))
	if len(failed.Items) != 2 {
		t.Fatalf("the server acknowledged 2 failures, and has %d after kill -9", len(failed.Items))
	}

	// The worker is away, so the command has to wait in the database, also through a second crash.
	if out, _ := server.cli("tasks", "retry", "celery:t-1", "--deadline", "1h"); len(out) == 0 {
		t.Fatal("tasks retry printed no command")
	}
	server.kill(0)
	server.start()

	ledger := &retryLedger{retried: map[string]int{}, said: map[string]string{}, told: make(chan struct{}, 1)}
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	var session sync.WaitGroup
	session.Go(func() { ledger.serve(ctx, worker.cfg) })
	api = server.target().API
	testkit.Eventually(t, "the retry is completed", func() bool {
		var commands shape.Page[shape.Command]
		testkit.NoError(t, api(ctx, "GET", "/projects/default/commands", nil, nil, &commands))
		return len(commands.Items) == 1 && commands.Items[0].Status == "completed"
	})
	disconnect()
	session.Wait()
	server.stop()
	if len(ledger.retried) != 1 || ledger.retried["celery:t-1"] != 1 {
		t.Errorf("the worker retried %v, want celery:t-1 once", ledger.retried)
	}
}
