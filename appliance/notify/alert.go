package notify

import (
	"encoding/json"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Phase is what a message of a needs_attention rule says of its incident. The outcomes Recovered and Removed are phases too.
type Phase string

// The phases.
const (
	Opened   Phase = "opened"
	Worse    Phase = "worse"
	Reminder Phase = "reminder"
	Summary  Phase = "summary"  // of several incidents
	Restored Phase = "restored" // what is open after a restore
)

// alert is a message of a needs_attention rule to one channel.
type alert struct {
	to       *outlet
	rule     *IndexRow
	phase    Phase
	incident uuid.UUID

	cases   []*Case // that it announces
	effects []*Case // of those cases, or of the ended ones

	ended, stillOpen []*entry

	parts     []*alert // of a summary
	inProject string   // slug, of a part in a summary that covers several projects
	followUps int
}

// all returns the parts of a summary, or the alert itself.
func (a *alert) all() []*alert {
	if a.phase == Summary {
		return a.parts
	}
	return []*alert{a}
}

// entries returns what the ledger says once the message is in the outbox.
func (a *alert) entries() (entries []*entry) {
	if a.phase == Reminder {
		return []*entry{{channelNo: a.to.no, Subject: Subject{CaseID: reminderID}, incident: a.incident, at: a.to.now}}
	}
	for _, part := range a.all() {
		entries = append(entries, part.ended...)
		for rank, told := range [][]*Case{part.cases, part.effects} {
			for _, c := range told {
				if rank == 0 || a.to.needsEntry(c) {
					e := a.to.opened(c, part.incident)
					e.Rank, e.FollowUps = rank, part.followUps
					entries = append(entries, e)
				}
			}
		}
	}
	return entries
}

// subjects returns the cases on which the message is the latest word.
func (a *alert) subjects(entries []*entry) (ids []CaseID) {
	for _, e := range entries {
		ids = append(ids, e.CaseID)
	}
	for _, c := range a.cases {
		ids = append(ids, c.CaseID)
	}
	if a.to.pages { // a reminder of an effect that came after the end of its cause would open that alert again
		ids = append(ids, CaseID{Condition: "incident", Key: a.incident.String()})
	}
	return ids
}

// audiences returns all who must be allowed to read what the message names.
func (a *alert) audiences() (all []audience) {
	add := func(readers audience) {
		if !a.rule.isOpen(readers) && !slices.Contains(all, readers) {
			all = append(all, readers)
		}
	}
	for _, part := range a.all() {
		for _, c := range slices.Concat(part.cases, part.effects) {
			_, readers := a.to.wording(part.rule, c)
			add(readers)
		}
		for _, e := range slices.Concat(part.ended, part.stillOpen) {
			add(e.audience())
		}
	}
	return all
}

// isPermitted checks again what the plan has taken from its cache.
func (a *alert) isPermitted(tx store.Reader) (bool, error) {
	for _, part := range a.all() {
		if part.first().Condition == condition.Database.Name {
			continue
		}
		for _, readers := range part.audiences() {
			allowed, err := readers.includesOwners(tx, part.rule.MadeBy, a.to.channel)
			if err != nil || !allowed {
				return false, err
			}
		}
	}
	return true, nil
}

// write puts the message into the outbox and its cases into the ledger.
func (a *alert) write(tx *store.Tx) error {
	o := a.to
	exists, err := canSend(tx, a.rule.RuleNo, o.no)
	if err != nil || !exists {
		return err
	}
	permitted, err := a.isPermitted(tx)
	if err != nil || !permitted {
		tx.AfterCommit(func() { clear(o.ledger.permissions.allowed) })
		return err
	}
	entries := a.entries()
	messageNo, err := a.enqueue(tx, entries)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if a.phase != Reminder {
			e.messageNo = messageNo
		}
		if err := o.store(tx, e); err != nil {
			return err
		}
	}
	return nil
}

func (a *alert) enqueue(tx *store.Tx, entries []*entry) (messageNo int64, err error) {
	project, err := a.project(tx)
	if err != nil {
		return 0, err
	}
	if err := a.prepare(tx); err != nil {
		return 0, err
	}
	if err := a.nameProjects(tx); err != nil {
		return 0, err
	}
	messageNo, err = a.addToOutbox(tx, a.body(mustID(), project))
	if err != nil {
		return 0, err
	}
	return messageNo, queueBehindEarlier(tx, a.to.no, messageNo, a.subjects(entries))
}

func (a *alert) addToOutbox(tx *store.Tx, b *body) (messageNo int64, err error) {
	n := Notification{ID: uuid.MustParse(b.ID), ProjectNo: a.rule.ProjectNo}
	n.Trigger, n.Collected = Trigger(b.Type), b.Collected
	n.Subject, n.Body, err = encodeBody(b.Subject, b)
	if err != nil {
		return 0, err
	}
	if audiences := a.audiences(); len(audiences) > 0 {
		n.restriction, err = json.Marshal(restriction{Audience: &audiences[0], Others: audiences[1:]})
		if err != nil {
			return 0, fault.Wrap(fault.Internal, err, "encode who may read a notification")
		}
	}
	if err := addToOutbox(tx, n, a.rule.RuleNo, a.to.no); err != nil {
		return 0, err
	}
	tx.Hint(a.to.wakeDue)
	return numberOfMessage(tx, &n)
}

// prepare reads what the text needs, and puts the alerts of other rules before an all-clear.
func (a *alert) prepare(tx *store.Tx) error {
	for _, part := range a.all() {
		if len(part.cases) > 0 {
			if err := part.cases[0].complete(tx); err != nil {
				return err
			}
		}
		for _, e := range part.ended {
			if err := adoptAlerts(tx, a.to.no, e.CaseID, condition.Named(e.Condition).Trigger); err != nil {
				return err
			}
		}
	}
	return nil
}

// first returns the subject that gives the message its type, data and link.
func (a *alert) first() *Subject {
	part := a.all()[0]
	if len(part.ended) > 0 {
		return &part.ended[0].Subject
	}
	return &part.cases[0].Subject
}

// project returns that of the message's subject, or else the rule's.
func (a *alert) project(tx store.Reader) (bodyRef, error) {
	no := a.first().ProjectNo
	if no == 0 || a.mixesProjects() {
		return bodyRef{a.rule.ProjectID.String(), a.rule.ProjectSlug}, nil
	}
	p, err := selectProject(tx, no)
	return bodyRef{p.ID.String(), p.Slug}, err
}

func (a *alert) mixesProjects() bool {
	return slices.ContainsFunc(a.all(), func(part *alert) bool { return part.first().ProjectNo != a.first().ProjectNo })
}

// nameProjects lets the parts of a summary say which project they are about, unless they all have the same.
func (a *alert) nameProjects(tx store.Reader) error {
	if !a.mixesProjects() {
		return nil
	}
	for _, part := range a.parts {
		if no := part.first().ProjectNo; no != 0 {
			p, err := selectProject(tx, no)
			if err != nil {
				return err
			}
			part.inProject = p.Slug
		}
	}
	return nil
}
