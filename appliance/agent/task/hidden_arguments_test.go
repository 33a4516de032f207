package task_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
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

// Celery sends its own retry without argsrepr and kwargsrepr.
func TestCelerysOwnRetryShowsNoMoreThanTheFirstAttempt(t *testing.T) {
	t.Parallel()
	const secret = "Tr0ub4dor"
	const exact = `"args":["bob","Tr0ub4dor"],"kwargs":{"pin":"Tr0ub4dor"}`
	for name, c := range map[string]struct{ order, byAgent string }{
		"events only":            {"sent received | resent retried | again", ""},
		"events only, one batch": {"sent received resent retried again", ""},
		"both sources":           {"sent received | agent | resent retried | again | agent", exact},
		"the agent is first":     {"agent | sent received resent retried again | agent", exact},
		"the agent is late":      {"sent received | resent retried | again | agent | agent", exact},
		"with keep_kwargs":       {"sent received | agent | resent retried | again | agent", `"args":"[REDACTED]","kwargs":{}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			l := f.listen()
			for batch := range strings.SplitSeq(c.order, " | ") {
				f.clock.Advance(time.Second)
				if batch == "agent" {
					f.send(&reporter{name: "w"}, []string{event("task.received", "t", f.clock.Now().Sub(ingestStart), `{"task_name":"job",`+c.byAgent+`}`)})
				} else {
					l.hearAttempts(batch, "('bob', <hidden>)", "{'pin': '***'}")
				}
			}
			stored := f.text(`SELECT args || kwargs FROM tasks`) + f.text(`SELECT group_concat(payload) FROM events`)
			if strings.Contains(stored, secret) {
				t.Errorf("the database has %s", stored)
			}
		})
	}
}

func TestCelerysOwnRetryKeepsItsArgumentsIfNoneWereHidden(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	l := f.listen()
	l.hearAttempts("sent received", "('bob', 'first')", "{}")
	f.send(&reporter{name: "w"}, []string{event("task.received", "t", 0, `{"task_name":"job","args":["bob","first"],"kwargs":{}}`)})
	f.clock.Advance(time.Second)
	l.hearAttempts("retried resent", "", "")
	f.want("the retry's arguments", f.text(`SELECT payload ->> 'args' FROM events WHERE payload ->> 'retries' = 1`), "('bob', 'Tr0ub4dor')")
}

// hearAttempts stores events of one task in one transaction. "resent" and "again" are the sending and the receipt of its retry.
func (l *listening) hearAttempts(steps, argsrepr, kwargsrepr string) {
	var batch []task.Heard
	for step := range strings.FieldsSeq(steps) {
		e := taskEvent(step, "t", "w")
		e.Args, e.Kwargs = argsrepr, kwargsrepr
		if kind, isRetry := map[string]string{"resent": "sent", "again": "received"}[step]; isRetry {
			e = taskEvent(kind, "t", "w")
			e.Args, e.Kwargs, e.Retries = "('bob', 'Tr0ub4dor')", "{'pin': 'Tr0ub4dor'}", 1
		}
		l.serial++
		l.g.clock.Advance(time.Second)
		e.Clock, e.At = l.serial, l.g.clock.Now()
		batch = append(batch, task.Heard{Event: e, Arrived: e.At})
	}
	testkit.NoError(l.g.t, l.stream.Hear(l.g.t.Context(), batch))
}
