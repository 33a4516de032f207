package task_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/tasktest"
	"signalbox/appliance/appliancetest/testkit"
)

// hidingRig reports tasks whose arguments are "bob" and one word.
type hidingRig struct {
	*fleet
	l *listening
}

func newHidingRig(t *testing.T) *hidingRig {
	f := newFleet(t)
	return &hidingRig{f, f.listen()}
}

// receipt is the agent's report, made now, of an attempt.
func (r *hidingRig) receipt(name, id, word string) string {
	data := `{"task_name":"` + name + `","args":["bob","` + word + `"],"kwargs":{}}`
	return event("task.received", id, r.clock.Now().Sub(ingestStart), data)
}

func (r *hidingRig) upload(events ...string) { r.send(&reporter{name: "w"}, events) }

// heard is Celery's event, made now, of an attempt.
func (r *hidingRig) heard(kind, name, id, word string, retries int64) task.Heard {
	e := taskEvent(kind, id, "w")
	r.l.serial++
	e.Name, e.Args, e.Kwargs, e.Retries = name, "('bob', '"+word+"')", "{}", retries
	e.Clock, e.At = r.l.serial, r.clock.Now()
	return task.Heard{Event: e, Arrived: e.At}
}

func (r *hidingRig) hear(events ...task.Heard) {
	testkit.NoError(r.t, r.l.stream.Hear(r.t.Context(), events))
}

// teach lets both sources report a task whose sender hides a word.
func (r *hidingRig) teach(name string) {
	r.clock.Advance(time.Second)
	r.hear(r.heard("received", name, "lesson", "***", 0))
	r.upload(r.receipt(name, "lesson", "Tr0ub4dor"))
	r.clock.Advance(time.Second)
}

func (r *hidingRig) argsOf(id string) string {
	return r.text(`SELECT args FROM tasks WHERE task_id = '` + id + `'`)
}

func (r *hidingRig) wantNoSecret() {
	r.t.Helper()
	stored := r.text(`SELECT group_concat(args || kwargs) FROM tasks`) + r.text(`SELECT coalesce(group_concat(payload), '') FROM events`)
	if strings.Contains(stored, "Tr0ub4dor") {
		r.t.Errorf("the database has %s", stored)
	}
}

func TestATaskOfAHidingNameIsHiddenWithoutItsStreamEvent(t *testing.T) {
	t.Parallel()
	for _, later := range []string{"", "agent", "retry", "retry agent", "agent retry"} {
		for _, first := range []string{"agent", "retry"} {
			t.Run(first+" "+later, func(t *testing.T) {
				t.Parallel()
				r := newHidingRig(t)
				r.teach("pay")
				for step := range strings.FieldsSeq(first + " " + later) {
					r.clock.Advance(time.Second)
					if step == "agent" {
						r.upload(r.receipt("pay", "t", "Tr0ub4dor"), r.receipt("mail", "other", "hello"))
					} else {
						r.hear(r.heard("received", "pay", "t", "Tr0ub4dor", 1))
					}
					r.wantNoSecret()
				}
				if first == "agent" {
					r.want("another name", r.argsOf("other"), `["bob","hello"]`)
				}
			})
		}
	}
}

func TestANameIsLearnedInEveryOrder(t *testing.T) {
	t.Parallel()
	for _, order := range interleavings([]string{"agent"}, []string{"sent", "received"}) {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			t.Parallel()
			r := newHidingRig(t)
			sent := r.heard("sent", "pay", "lesson", "***", 0)
			r.clock.Advance(time.Second)
			receipt := r.receipt("pay", "lesson", "Tr0ub4dor")
			r.clock.Advance(time.Millisecond)
			heard := map[string]task.Heard{"sent": sent, "received": r.heard("received", "pay", "lesson", "***", 0)}
			for _, step := range order {
				if step == "agent" {
					r.upload(receipt)
				} else {
					r.hear(heard[step])
				}
			}
			r.upload(r.receipt("pay", "t", "Tr0ub4dor"))
			r.wantNoSecret()
		})
	}
}

func TestALateStreamEventReplacesTheMask(t *testing.T) {
	t.Parallel()
	r := newHidingRig(t)
	r.teach("pay")
	r.upload(r.receipt("pay", "t", "Tr0ub4dor"))
	r.hear(r.heard("received", "pay", "t", "***", 0))
	r.want("the arguments", r.argsOf("t"), `"('bob', '***')"`)
	r.wantNoSecret()
}

func TestATaskOfAHidingNameThatHidesNothingKeepsItsArguments(t *testing.T) {
	t.Parallel()
	r := newHidingRig(t)
	r.teach("pay")
	r.hear(r.heard("received", "pay", "t", "hello", 0))
	for range 2 {
		r.upload(r.receipt("pay", "t", "hello"))
		r.want("the arguments", r.argsOf("t"), `["bob","hello"]`)
		r.clock.Advance(time.Second)
	}
}

// Celery sends self.retry(args=…) under the same id with the new arguments. Only its own events say which attempt they are of.
func TestARetryWithOtherArgumentsHidesNothing(t *testing.T) {
	t.Parallel()
	for _, byStream := range []string{"s1 s2", "s2", "s1", "s2 s1"} {
		for _, byAgent := range []string{"a1 a2", "a2 a1", "a2"} {
			for _, order := range interleavings(strings.Fields(byStream), strings.Fields(byAgent)) {
				t.Run(fmt.Sprint(order), func(t *testing.T) {
					t.Parallel()
					r := newHidingRig(t)
					a1, s1 := r.receipt("page", "t", "first"), r.heard("received", "page", "t", "first", 0)
					r.clock.Advance(2 * time.Second)
					a2, s2 := r.receipt("page", "t", "second"), r.heard("received", "page", "t", "second", 1)
					for _, step := range order {
						map[string]func(){"a1": func() { r.upload(a1) }, "a2": func() { r.upload(a2) },
							"s1": func() { r.hear(s1) }, "s2": func() { r.hear(s2) }}[step]()
					}
					// Without the agent's report of the first attempt, nothing shows that the task hid nothing.
					if args := r.argsOf("t"); byAgent != "a2" && !strings.HasPrefix(args, `["bob"`) {
						t.Errorf("the arguments are %s", args)
					}
					r.upload(r.receipt("page", "next", "first"))
					r.want("the next task's arguments", r.argsOf("next"), `["bob","first"]`)
				})
			}
		}
	}
}

func TestARetryThatDropsTheSecretUnhidesNothing(t *testing.T) {
	t.Parallel()
	r := newHidingRig(t)
	r.teach("pay")
	for _, word := range []string{"bob", "Tr0ub4dor"} {
		r.upload(r.receipt("pay", "lesson", word))
		r.clock.Advance(time.Second)
	}
	r.wantNoSecret()
}

func TestEarlierTasksOfAHidingNameAreMasked(t *testing.T) {
	t.Parallel()
	for _, packed := range []bool{false, true} {
		t.Run(fmt.Sprint("packed ", packed), func(t *testing.T) {
			t.Parallel()
			r := newHidingRig(t)
			const earlier = 50
			for i := range earlier {
				r.upload(r.receipt("pay", fmt.Sprint("t", i), "Tr0ub4dor"))
			}
			r.hear(r.heard("received", "pay", "retried", "Tr0ub4dor", 1), r.heard("received", "pay", "open", "hello", 0))
			r.upload(r.receipt("pay", "open", "hello"), r.receipt("mail", "other", "hello"))
			if packed && tasktest.PackAll(t, r.db, r.clock.Now()) == 0 {
				t.Fatal("nothing was packed")
			}
			r.teach("pay")

			records := testkit.Must(task.NewRecords(r.db, task.RecordsOptions{RetentionDays: 1, Clock: r.clock}))
			transactions := 0
			for more := true; more; transactions++ {
				var err error
				_, more, err = records.MaskEarlierTasks(t.Context())
				testkit.NoError(t, err)
			}
			if transactions < 3 {
				t.Errorf("%d tasks took %d transactions", earlier, transactions)
			}
			r.wantNoSecret()
			r.want("a task that hid nothing", r.argsOf("open"), `["bob","hello"]`)
			r.want("another name", r.argsOf("other"), `["bob","hello"]`)
			events := testkit.Must(records.ListEvents(t.Context(), 1, task.EventFilter{}, agent.Page{Limit: 200})).Rows
			if len(events) < earlier {
				t.Fatalf("%d events", len(events))
			}
			for _, e := range events {
				if strings.Contains(string(e.Payload), "Tr0ub4dor") {
					t.Fatalf("an event has %s", e.Payload)
				}
			}
		})
	}
}

func TestARetryWhoseFirstAttemptNobodyReportedShowsNoArguments(t *testing.T) {
	t.Parallel()
	r := newHidingRig(t)
	r.hear(r.heard("received", "pay", "t", "Tr0ub4dor", 1))
	r.wantNoSecret()
	r.hear(r.heard("received", "pay", "t", "***", 0))
	r.want("once the first attempt is reported", r.argsOf("t"), `"('bob', '***')"`)
}
