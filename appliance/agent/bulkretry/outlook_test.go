package bulkretry_test

import (
	"testing"
	"time"

	"signalbox/appliance/agent/command"
)

func TestAPreviewCountsTasksWhoseArgumentsMayBeGone(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	want := func(when, state string, recorded bool, want command.ArgumentOutlook) {
		t.Helper()
		q := r.request("")
		q.DryRun, q.RecordedArguments, q.Filter.State = true, recorded, state
		if s, err := r.service.Start(t.Context(), operator, q); err != nil || s.Plan.Arguments != want {
			t.Errorf("%s: %+v, %v", when, s.Plan.Arguments, err)
		}
	}
	r.fail("text", "whole")
	r.exec(`UPDATE tasks SET args = '[7]', kwargs = '{}' WHERE task_id = 'whole'`)
	want("before any retry", "failure", false, command.ArgumentOutlook{Unverified: 2, Recorded: 1})
	want("with the recorded ones", "failure", true, command.ArgumentOutlook{Unverified: 1})

	r.forgetful = true
	r.retryOne("text", false)
	r.work()
	want("after a refusal", "failure", true, command.ArgumentOutlook{Missing: 1})

	r.forgetful = false
	r.clock.Advance(time.Minute)
	r.fail("kept", "kept too")
	want("newer tasks", "failure", true, command.ArgumentOutlook{Missing: 1, Unverified: 2})
	r.retryOne("kept", false)
	r.work()
	want("after a success", "failure", true, command.ArgumentOutlook{Missing: 1})
	r.clock.Advance(25 * time.Hour)
	want("once results expire", "failure", true, command.ArgumentOutlook{Missing: 1, Unverified: 1})

	r.reports("unknown", "never started")
	want("never started", "unknown", true, command.ArgumentOutlook{Missing: 1})
	r.forgetful = true
	r.retryOne("never started", false)
	r.work()
	if r.count(`SELECT count(*) FROM commands WHERE error = ?`, command.ArgumentsNeverStored) != 1 {
		t.Error("the error blames a setting")
	}
}
