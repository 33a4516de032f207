package notify

import "github.com/google/uuid"

// A pager keeps each alert open until it is closed by its key, which is the id of an incident. So a case has an incident of its
// own there, unless it shares a cause with others, and a message is about one incident only.

func (s *Service) isPager(c *Channel) bool {
	if c == nil {
		return false
	}
	kind, err := s.kindOf(c)
	return err == nil && kind.IsPager != nil && kind.IsPager(c.Target)
}

// incidentAtPager returns the open incident that a new case joins, or uuid.Nil. Joining wakes nobody, so data at risk never joins.
func (o *outlet) incidentAtPager(c *Case, open incidents) (id uuid.UUID, moreOfTheSame bool) {
	if c.remindsDaily() {
		return uuid.Nil, false
	}
	id, moreOfTheSame = open.byGroup[c.Group]
	return id, moreOfTheSame
}

// messages returns what the channel gets for an alert. A pager gets a summary or a reminder as one message for each incident.
func (a *alert) messages() []*alert {
	o := a.to
	if !o.pages || a.phase != Reminder && a.phase != Summary {
		return []*alert{a}
	}
	if a.phase == Summary {
		return a.parts
	}
	var reminders []*alert
	byIncident := map[uuid.UUID]*alert{}
	for _, c := range a.cases {
		incident := o.entries[o.toldAs(c)].incident
		if byIncident[incident] == nil {
			byIncident[incident] = &alert{to: o, rule: a.rule, phase: Reminder, incident: incident}
			reminders = append(reminders, byIncident[incident])
		}
		byIncident[incident].cases = append(byIncident[incident].cases, c)
	}
	return reminders
}
