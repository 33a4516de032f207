package explain

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
)

// order explains a message by the record of its order, which outlasts its event.
func (e *explanation) order() {
	o := e.Order
	e.end(Code(o.State), "%s: %s", o.Label(), o.Sentence())
	e.say("It is order %s of %s.", o.ID, o.Requester.Name)
	if o.ParentID != uuid.Nil {
		e.say("It was handed on from order %s.", o.ParentID)
	}
	if !o.StartedAt.IsZero() {
		e.say("It started at %s.", stamp(o.StartedAt))
	}
	if o.Progress != "" {
		e.say("Its last progress: %s", o.Progress)
	}
	if !o.Open() && o.Reason != room.ReasonUnknown {
		e.say("It ended at %s.", stamp(o.EndedAt))
	}
	if o.Place > 0 && len(e.Connections) == 0 {
		e.say("%s is offline.", o.AgentName)
	}
	if next := o.NextStep(); next != "" {
		e.say("%s", next)
	}
	a := e.whyAddressed()
	e.out.Addressed = &a
}

func (e *explanation) noOrder() {
	a := e.addressed()
	e.out.Addressed = &a
	e.end(NoOrder, "It is no order to %s.", e.Agent.Name)
	e.say("%s", a.Text)
}
