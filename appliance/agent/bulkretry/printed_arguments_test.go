package bulkretry_test

import (
	"testing"

	"signalbox/appliance/agent/command"
	"signalbox/store"
)

func TestARetryUsesTheTextOfCelerysEvents(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ args, kwargs, refusal string }{
		{args: `(6039, 1.0)`, kwargs: `{'to': 'O\'Brien'}`},
		{args: `(1, Decimal('12.50'))`, kwargs: `{}`, refusal: "they are not plain"},
		{args: `(1, ...)`, kwargs: `{}`, refusal: "they are truncated"},
		{args: `(1,)`, kwargs: `{'token': '[REDACTED]'}`, refusal: "they are masked"},
		{args: `(1,)`, kwargs: `{'card': '**** **** **** 5678'}`, refusal: "they are hidden"},
	} {
		r := newRig(t)
		r.forgetful = true
		r.fail("t")
		r.exec(`UPDATE tasks SET exception = 'NotRegistered', args = json_quote(?), kwargs = json_quote(?)`, c.args, c.kwargs)
		q := r.request("")
		q.RecordedArguments = true
		r.start(q)
		r.work()
		sent := r.count(`SELECT count(*) FROM commands WHERE payload ->> 'override_args' IS NOT NULL`)
		if c.refusal != "" {
			if sent != 0 || r.count(`SELECT count(*) FROM commands WHERE instr(error, ?) AND NOT instr(error, 'result_extended')`, c.refusal) != 1 {
				t.Errorf("%s %s: sent %d times, or not refused with %q", c.args, c.kwargs, sent, c.refusal)
			}
			continue
		}
		if r.count(`SELECT count(*) FROM commands WHERE instr(payload, ?)`, `"override_args":[6039,1.0],"override_kwargs":{"to":"O'Brien"}`) != 1 {
			t.Errorf("%s %s: not sent", c.args, c.kwargs)
		}
		r.update(func(tx *store.Tx) error {
			payload, err := command.WithReportedArguments(tx, r.project.No, []byte(`{"engine":"celery","task_id":"t"}`))
			if payload != nil {
				t.Errorf("a rule would send %s", payload)
			}
			return err
		})
	}
}
