package rule

import (
	"encoding/json"
	"testing"
)

func TestExplainNamesARetryWithChangedArguments(t *testing.T) {
	t.Parallel()
	const order, hundredfold = `"args":[{"amount":20}],"kwargs":{}`, `"args":[{"amount":2000}],"kwargs":{}`
	for name, c := range map[string]struct {
		original, retry  string
		overridden, want bool
	}{
		"changed":           {order, hundredfold, false, true},
		"a keyword is gone": {`"args":[],"kwargs":{"dry_run":true}`, `"args":[],"kwargs":{}`, false, true},
		"the same":          {order, order, false, false},
		"in another order":  {`"args":[],"kwargs":{"a":1,"b":2}`, `"args":[],"kwargs":{"b":2,"a":1}`, false, false},
		"overridden":        {order, hundredfold, true, false},
		"masked":            {`"args":["[REDACTED]"],"kwargs":{}`, order, false, false},
		"truncated":         {order, `"args":["a..."],"kwargs":{}`, false, false},
		"not recorded":      {order, `"args":null`, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			receive := func(id, arguments string) {
				var sent map[string]json.RawMessage // keeps the order of keys
				if err := json.Unmarshal([]byte("{"+arguments+"}"), &sent); err != nil {
					t.Fatal(err)
				}
				data := object{"task_name": "pay", "args": sent["args"], "kwargs": sent["kwargs"]}
				r.report(r.event("task.received", id, data))
			}
			receive("old", c.original)
			r.reach("old", "failed")
			if err := r.retryByHand("old"); err != nil {
				t.Fatal(err)
			}
			r.answer(r.claim(1)[0], "new")
			if c.overridden {
				r.exec(`UPDATE commands SET payload = json_set(payload, '$.override_args', json('[1]'), '$.override_kwargs', json('{}'))`)
			}
			r.expectSays(r.explain("old"), "signalbox_celery", false)
			receive("new", c.retry)
			r.expectSays(r.explain("old"), "Its retry celery:new got different arguments", c.want)
			r.expectSays(r.explain("new"), "It is a retry of celery:old, but got different arguments", c.want)
			r.expectSays(r.explain("new"), "signalbox_celery", c.want)
		})
	}
}
