package attention

import (
	"cmp"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
)

// brokers makes one line for each engine, however many have noticed that its broker is down.
func (v survey) brokers() error {
	outages, err := broker.Outages(v.tx, v.project.No)
	byEngine := map[string]*Concern{}
	for _, o := range outages {
		engine := cmp.Or(o.Engine, broker.Celery)
		switch c := byEngine[engine]; {
		case !o.Alerted:
		case c != nil:
			c.Count++
		default:
			byEngine[engine] = &Concern{Key: "broker-" + v.project.ID.String() + "-" + engine,
				ID: o.ID, Name: o.Name, Title: o.Title, Detail: o.Detail, Count: 1, Since: o.Since}
			if o.ByAgent {
				byEngine[engine].Of = "agent"
			}
		}
	}
	for _, c := range byEngine {
		if c.Count > 1 {
			c.Detail += "; " + human.Plural(c.Count-1, "more report", "more reports") + " from agents"
		}
		v.add(condition.BrokerUnreachable, *c)
	}
	return err
}

// eventStream leaves a broker that cannot be reached at all to brokers.
func (v survey) eventStream() error {
	b, err := broker.Listened(v.tx, v.project.No)
	if b == nil || b.Error != "" || !v.outlastsRestart(b.Stream.Since) {
		return err
	}
	c := Concern{ID: b.ID, Name: b.Target, Detail: b.Stream.Problem, Since: b.Stream.Since}
	switch {
	case b.Stream.State == task.StreamInterrupted:
		v.add(condition.EventsInterrupted, c)
	case b.Stream.State == task.StreamListening && b.Stream.Unreadable > 0:
		c.Title = "some of Celery's events were skipped"
		v.add(condition.EventsInterrupted, c)
	}
	return nil
}
