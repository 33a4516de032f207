package notify

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// reviseEvery is the least time between two edits of an open incident's first message.
const reviseEvery = time.Minute

// Revision changes an incident's first message in place, which notifies nobody. It has a Headline or a Mark.
type Revision struct {
	Post        // without Quote and Page
	Mark string // goes before the headline once the incident has ended

	HasAllClear bool // a message of its own reports the end
}

// shownTitle is what an incident's first message says, as far as this process knows.
type shownTitle struct {
	text    string        // the title or the mark; "": not known
	isFinal bool          // it is the mark
	at      time.Duration // when it was last compared
}

// revise keeps the first message of each incident up to date, where the channel can edit it. It uses no outbox: a revision that
// fails is made again from the state of the next minute.
func (o *outlet) revise(ctx context.Context) {
	if o.channel == nil {
		return
	}
	kind, _ := o.Kind(o.channel.Kind)
	if kind == nil || kind.Revise == nil {
		return
	}
	changed := o.changedTitles()
	if len(changed) == 0 {
		return
	}
	settings, readable := kind.open(o.box, o.channel)
	if !readable {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, troubleWrite)
	defer cancel()
	revisions, err := o.revisions(changed)
	if err == nil {
		err = kind.Revise(ctx, settings, o.channel.SettingsBy, revisions)
	}
	if err != nil {
		o.err = cmp.Or(o.err, err)
		for _, a := range changed {
			o.shown[a.incident] = shownTitle{at: o.elapsed}
		}
	}
}

// changedTitles returns the present state of the incidents whose first message is outdated and may be edited now.
func (o *outlet) changedTitles() (changed []*alert) {
	byIncident := map[uuid.UUID][]*entry{}
	for id, e := range o.entries {
		if id != reminderID {
			byIncident[e.incident] = append(byIncident[e.incident], e)
		}
	}
	before := o.shown
	o.shown = map[uuid.UUID]shownTitle{}
	for incident, entries := range byIncident {
		hasEnded := !slices.ContainsFunc(entries, func(e *entry) bool { return e.isOpen })
		last, known := before[incident]
		if !known {
			last.at = o.elapsed
		}
		o.shown[incident] = last
		hasJustEnded := hasEnded && (!known || last.text != "")
		if last.isFinal || !hasJustEnded && o.elapsed-last.at < reviseEvery {
			continue
		}
		a := o.stateOf(incident, entries, hasEnded)
		next := shownTitle{text: last.text, isFinal: hasEnded, at: o.elapsed}
		if a != nil {
			next.text = a.presentTitle()
		}
		o.shown[incident] = next
		if next.text != last.text {
			changed = append(changed, a)
		}
	}
	return changed
}

// stateOf describes an incident as an alert that is never sent. It returns nil if nothing is known, or no rule may say it.
func (o *outlet) stateOf(incident uuid.UUID, entries []*entry, hasEnded bool) *alert {
	a := &alert{to: o, incident: incident, phase: Opened}
	if hasEnded {
		a.rule, a.ended = o.catchAllFor(entries[0]), entries
	} else {
		a.addOpenCases(entries)
	}
	if a.rule == nil {
		return nil
	}
	return a
}

// addOpenCases also counts the cases that will join the incident with its next message, and the effects that it holds back.
func (a *alert) addOpenCases(entries []*entry) {
	o := a.to
	ranks, groups := map[CaseID]int{}, map[string]bool{}
	for _, e := range entries {
		if e.isOpen {
			ranks[e.CaseID], groups[e.Group] = e.Rank, true
		}
	}
	for _, c := range o.cases.ordered {
		rank, isMember := ranks[c.CaseID]
		m, isMuted := o.mutedBy[c.CaseID]
		_, causeIsMember := ranks[m.cause]
		isEffect := isMember && rank > 0 || !isMember && isMuted && causeIsMember
		willJoin := c.SharesCause && o.isDue(c) && groups[c.Group] && !isMuted
		if c.Over || !isMember && !isEffect && !willJoin {
			continue
		}
		switch rule := o.route(c).catchAll; {
		case rule == nil:
		case isEffect:
			a.effects = append(a.effects, c)
		default:
			a.rule = cmp.Or(a.rule, rule)
			a.cases = append(a.cases, c)
		}
	}
}

// presentTitle is the title of an open incident, and the mark of one that has ended.
func (a *alert) presentTitle() string {
	all := func(outcome Outcome) bool {
		return !slices.ContainsFunc(a.ended, func(e *entry) bool { return e.Ending.Outcome != outcome })
	}
	switch {
	case len(a.ended) == 0:
		return oneLine(cut(strings.Join(a.titlesByGroup(slices.Concat(a.cases, a.effects)), "; "), maxTitle))
	case all(Recovered):
		return "Resolved"
	case all(Expired):
		return "Expired"
	}
	return "Closed"
}

func (o *outlet) revisions(changed []*alert) (revisions []Revision, err error) {
	err = o.view(func(tx store.Reader) error {
		for _, a := range changed {
			permitted, err := a.isPermitted(tx)
			if err != nil {
				return err
			}
			if !permitted {
				continue
			}
			project, err := a.project(tx)
			if err != nil {
				return err
			}
			revisions = append(revisions, a.revision(project))
		}
		return nil
	})
	return revisions, err
}

func (a *alert) revision(project bodyRef) Revision {
	r := Revision{Post: Post{Trigger: a.trigger(), Project: uuid.MustParse(project.ID), Topic: topicOf(incidentKey, a.incident.String())}}
	text := a.to.shown[a.incident].text
	if len(a.ended) > 0 {
		r.Mark = "**" + text + ":** "
		r.HasAllClear = slices.ContainsFunc(a.ended, func(e *entry) bool { return e.Ending.Outcome != Expired })
	} else {
		r.Headline = inProject(inert(a.to.opts.Redactor.Text(text)), project)
	}
	return r
}
