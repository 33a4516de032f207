package bulkretry_test

import (
	"testing"

	"signalbox/appliance/agent/bulkretry"
)

// TestStopWithdrawsCommandsThatNoAgentTook stops a bulk retry between issuing its commands and handing them over.
func TestStopWithdrawsCommandsThatNoAgentTook(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*rig, bulkretry.BulkRetry){
		"pause": func(r *rig, b bulkretry.BulkRetry) { r.setPaused(b, true) },
		"cancel": func(r *rig, b bulkretry.BulkRetry) {
			if _, err := r.service.Cancel(r.t.Context(), operator, r.project.No, b.Parent.ID); err != nil {
				r.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.fail(taskIDs(5)...)
			b := r.start(r.request(""))
			r.turn()
			const pending = `SELECT count(*) FROM commands WHERE action = 'retry_task' AND status = 'pending'`
			if r.count(pending) == 0 {
				t.Fatal("no command is issued")
			}
			stop(r, b)
			r.restart()
			r.work()
			if len(r.retried) > 0 || r.count(pending) > 0 {
				t.Errorf("retried %v, and %d commands wait", r.retried, r.count(pending))
			}
		})
	}
}
