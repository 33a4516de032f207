package e2e

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"signalbox/transport/sim/agentclient"
)

// killWhileARuleRetries reports failures for a rule, and kills the server when the first of their retries has reached an agent.
// It returns the number of failures.
func (l *retryLedger) killWhileARuleRetries(t *testing.T, p *process) (failures int) {
	t.Helper()
	if out, err := p.cli("rules", "create", "flaky", "--trigger", "task_failed", "--task", "flaky.*", "--action", "retry", "--backoff", "1s",
		"--budget-per-hour", "1000", "--stop-after", "1000"); err != nil {
		t.Fatalf("rule: %v: %s", err, out)
	}
	reporter := p.mint("reporter")
	for range 3 {
		events := make([]agentclient.Event, 80) // more than one transaction of runs
		for i := range events {
			failures++
			events[i] = taskFailure(fmt.Sprint("flaky.", failures))
		}
		l.mu.Lock()
		before := len(l.retried)
		l.mu.Unlock()
		reporter.report(t, events)
		l.await(t, before+1)
		p.kill(time.Duration(rand.Int64N(int64(10 * time.Millisecond))))
		p.start()
	}
	return failures
}

// checkRuns holds each failure to one run. A run that has acted has one command and one audit row with its reason; any other has
// neither, and still waits. What it has checked leaves the ledger.
func (l *retryLedger) checkRuns(t *testing.T, path string, failures int) {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+path+"?mode=ro")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	rows, err := db.Query(`SELECT 'celery:' || u.target, u.state, u.acted_at IS NOT NULL, count(c.command_no), count(c.dispatched_at), coalesce(a.n, 0)
		FROM automation_runs u LEFT JOIN commands c ON c.project_no = u.project_no AND c.action = 'retry_task' AND c.target_id = 'celery:' || u.target
		LEFT JOIN (SELECT unhex(metadata ->> 'run_id', '-') AS id, metadata ->> 'reason' AS reason, count(*) AS n FROM audit_log
		WHERE action = 'rule.run.acted' GROUP BY 1, 2) a ON a.id = u.id AND a.reason = u.reason GROUP BY u.run_no`)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	runs, states := map[string]int{}, map[string]int{}
	for rows.Next() {
		var task, state string
		var acted, commands, handed, audited int
		if err := rows.Scan(&task, &state, &acted, &commands, &handed, &audited); err != nil {
			t.Fatal(err)
		}
		runs[task]++
		states[state]++
		if told := l.retried[task]; runs[task] > 1 || commands != acted || audited != acted || told > handed || acted == 0 && state != "waiting" {
			t.Errorf("%s: run %d is %s, with %d commands and %d audit rows; its agent was told %d times", task, runs[task], state, commands, audited, told)
		}
		delete(l.retried, task)
	}
	t.Logf("runs of the rule: %v", states)
	if err := rows.Err(); err != nil || len(runs) != failures {
		t.Errorf("%d failures made runs for %d tasks, %v", failures, len(runs), err)
	}
}
