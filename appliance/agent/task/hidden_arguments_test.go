package task_test

import (
	"strings"
	"testing"
	"time"
)

func TestArgumentsThatTheSenderHidAreNotKept(t *testing.T) {
	t.Parallel()
	const secret = "Tr0ub4dor"
	long := strings.Repeat("word ", 200)
	for name, c := range map[string]struct {
		args, kwargs         string // as the agent reports them
		argsrepr, kwargsrepr string
		hidden               bool
	}{
		"a placeholder":  {`["bob","Tr0ub4dor"]`, `{}`, "('bob', <hidden>)", "{}", true},
		"free text":      {`["bob","Tr0ub4dor"]`, `{}`, "login of bob", "{}", true},
		"a keyword":      {`[]`, `{"word":"Tr0ub4dor"}`, "()", "{'word': '****'}", true},
		"within a dict":  {`[{"a":["Tr0ub4dor"]}]`, `{}`, "(...)", "{}", true},
		"nothing hidden": {`["Tr0ub4dor",1.0e-7,true,null,"Zoë\n\"x\""]`, `{}`, `('Tr0ub4dor', 1e-07, True, None, 'Zoë\n"x"')`, "{}", false},
		"a date":         {`["Tr0ub4dor","2027-01-02"]`, `{}`, "('Tr0ub4dor', datetime.date(2027, 1, 2))", "{}", false},
		"nested deeply":  {`[[[["Tr0ub4dor"]]]]`, `{}`, "([[[...]]],)", "{}", false},
		"cut by Celery":  {`["` + long + `","Tr0ub4dor"]`, `{}`, "('" + long + "...', ...)", "{}", false},
	} {
		// In the same second, the two receipts are one event.
		for _, order := range []string{"agent stream", "stream agent", "agent later stream", "stream later agent", "sent agent", "stream agent start"} {
			t.Run(name+", "+order, func(t *testing.T) {
				t.Parallel()
				f := newFleet(t)
				l := f.listen()
				data := `{"task_name":"job","args":` + c.args + `,"kwargs":` + c.kwargs + `}`
				for step := range strings.FieldsSeq(order) {
					kind := map[string]string{"agent": "received", "start": "started", "stream": "received", "sent": "sent"}[step]
					switch step {
					case "later":
						f.clock.Advance(time.Second)
					case "agent", "start":
						f.send(&reporter{name: "w"}, []string{event("task."+kind, "t", f.clock.Now().Sub(ingestStart), data)})
					default:
						e := taskEvent(kind, "t", "w")
						e.Args, e.Kwargs = c.argsrepr, c.kwargsrepr
						l.hear(e)
					}
				}
				stored := f.text(`SELECT args || kwargs FROM tasks`)
				if !c.hidden {
					f.want("the arguments", stored, c.args+c.kwargs)
					return
				}
				if stored += f.text(`SELECT group_concat(payload) FROM events`); strings.Contains(stored, secret) {
					t.Errorf("the database has %s", stored)
				}
			})
		}
	}
}
