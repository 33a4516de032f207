package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
)

const (
	// endedKept is how long an entry outlasts its case.
	endedKept = 24 * time.Hour
	// settleTime is how long a case must be gone before that is announced: two checks.
	settleTime = 5 * time.Second
	// A case that returns within flappingTime of its end, freeReturns times in a row, must stay away ever longer for an all-clear.
	flappingTime = time.Hour
	freeReturns  = 2
	// The end of some cases waits for the rest of their incident, until none has ended for closingWait, or for sharedClosingWait if
	// they have one cause. It waits longestInterval at most.
	closingWait       = 2 * time.Minute
	sharedClosingWait = 10 * time.Minute
	// An incident lasts at least its rule's group time divided by this.
	shortestPart = 5
)

// ending says how an entry's case has ended, as far as the checks know.
func (o *outlet) ending(e *entry) Ending {
	if c := o.cases.byID[e.CaseID]; c != nil && !c.Over {
		return Ending{}
	}
	row := condition.Named(e.Condition)
	if row == nil { // a later version has dropped the condition
		return Ending{Outcome: Expired}
	}
	return o.found[row].Endings[e.Key]
}

// closings plans the end of the entries whose case is over, and returns the messages for the outlet's needs_attention rule. Rules
// for one trigger get none, because their receivers take every message for an alert.
func (o *outlet) closings() (alerts []*alert) {
	byIncident := map[uuid.UUID][]*entry{}
	endedSince := map[CaseID]time.Duration{}
	for id, e := range o.entries {
		ending := o.ending(e)
		switch {
		case !e.isOpen && e.isLost && o.cases.byID[id] == nil && o.catchAllFor(e) != nil:
			byIncident[e.incident] = append(byIncident[e.incident], e)
		case !e.isOpen:
			if o.now.Sub(e.at).Abs() >= endedKept {
				o.drop(e)
			}
		case ending.Outcome == "":
			byIncident[e.incident] = append(byIncident[e.incident], e)
		case ending.Outcome == Expired, o.catchAllFor(e) == nil && o.err == nil:
			o.put(o.ended(e))
		default:
			byIncident[e.incident] = append(byIncident[e.incident], e)
			since, known := o.endedSince[id]
			if !known {
				since = o.elapsed
			}
			endedSince[id] = since
		}
	}
	o.endedSince = endedSince
	for _, incident := range slices.SortedFunc(maps.Keys(byIncident), func(a, b uuid.UUID) int { return slices.Compare(a[:], b[:]) }) {
		if a := o.closing(incident, byIncident[incident]); a != nil {
			alerts = append(alerts, a)
		}
	}
	return alerts
}

// closing returns the message about those of an incident's entries that have ended, or nil if it is too early for one.
func (o *outlet) closing(incident uuid.UUID, entries []*entry) *alert {
	slices.SortFunc(entries, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(a.Rank, b.Rank), a.Since.Compare(b.Since), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Condition, b.Condition))
	})
	a := &alert{to: o, incident: incident}
	sinceFirst, sinceLast, wait := time.Duration(0), longestInterval, closingWait
	for _, e := range entries {
		rule := o.settledFor(e)
		if rule == nil {
			a.stillOpen = append(a.stillOpen, e)
			continue
		}
		a.rule = cmp.Or(a.rule, rule)
		a.ended = append(a.ended, o.ended(e))
		waited := o.elapsed - o.endedSince[e.CaseID]
		sinceFirst, sinceLast = max(sinceFirst, waited), min(sinceLast, waited)
		if e.Group != "" {
			wait = max(wait, sharedClosingWait)
		}
		if c := o.cases.byID[e.CaseID]; c != nil && slices.ContainsFunc(c.Causes, o.knowsOf) { // its all-clear would contradict its cause
			wait = longestInterval
		}
	}
	if o.pages && len(a.stillOpen) > 0 { // an alert cannot be closed in part
		return nil
	}
	if sinceFirst < sharedClosingWait && slices.ContainsFunc(a.ended, o.isAboutToGrow) {
		return nil
	}
	if len(a.ended) == 0 || slices.ContainsFunc(a.stillOpen, a.holdsUpAllClear) && sinceLast < wait && sinceFirst < longestInterval {
		return nil
	}
	slices.SortStableFunc(a.ended, byPrecedence)
	a.stillOpen = slices.DeleteFunc(a.stillOpen, func(e *entry) bool { return o.ending(e).Outcome != "" })
	atRisk := o.atRiskLike(a.ended)
	for _, c := range atRisk {
		if !slices.ContainsFunc(a.stillOpen, func(e *entry) bool { return e.CaseID == c.CaseID }) {
			a.stillOpen = append(a.stillOpen, o.opened(c, incident))
		}
	}
	a.phase = Phase(Removed)
	if a.ended[0].Ending.Outcome == Recovered && len(atRisk) == 0 {
		a.phase = Phase(Recovered)
	}
	for _, c := range o.cases.ordered {
		m, isMuted := o.mutedBy[c.CaseID]
		if isMuted && !c.Over && slices.ContainsFunc(a.ended, func(e *entry) bool { return e.CaseID == m.cause }) {
			a.effects = append(a.effects, c)
		}
	}
	return a
}

// atRiskLike returns the cases that leave data at risk for the same cause as an ended one, such as a new attack on the same machine.
// An all-clear would seem to be about them too, although they may be in another incident, or not announced yet.
func (o *outlet) atRiskLike(ended []*entry) (cases []*Case) {
	for _, c := range o.cases.ordered {
		isAlike := func(e *entry) bool { return e.Group != "" && e.Group == c.Group }
		if !c.Over && c.remindsDaily() && slices.ContainsFunc(ended, isAlike) && o.route(c).catchAll != nil {
			cases = append(cases, c)
		}
	}
	return cases
}

// isAboutToGrow reports whether another case with the entry's cause has been found and not yet sent.
func (o *outlet) isAboutToGrow(e *entry) bool {
	return e.Group != "" && slices.ContainsFunc(o.cases.ordered, func(c *Case) bool {
		known := o.entries[c.CaseID]
		_, isMuted := o.mutedBy[c.CaseID]
		return c.Group == e.Group && !c.Over && !isMuted && (known == nil || !known.isOpen) && o.route(c).interval() > 0
	})
}

// byPrecedence puts first the entry that gives a closing message its title and type. A cause decides before its effects, and the
// message is an all-clear only if every cause has recovered.
func byPrecedence(a, b *entry) int {
	recovered := func(e *entry) int {
		if e.Ending.Outcome == Recovered {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(recovered(a), recovered(b)))
}

// settledFor returns the rule that may announce an entry's end now, or nil.
func (o *outlet) settledFor(e *entry) *IndexRow {
	since, hasEnded := o.endedSince[e.CaseID]
	if e.isOpen && !hasEnded {
		return nil
	}
	rule := o.catchAllFor(e)
	if rule == nil || !e.isOpen {
		return rule
	}
	if o.elapsed-since < e.quietTime(rule) || o.now.Sub(e.at).Abs() < rule.Group/shortestPart {
		return nil
	}
	return rule
}

// quietTime is how long the case must be gone before its all-clear.
func (e *entry) quietTime(rule *IndexRow) time.Duration {
	if e.Returns < freeReturns {
		return settleTime
	}
	return doubled(rule.Group, e.Returns-freeReturns)
}

// ended makes the entry for a case of whose end the outlet is told now, or need not be.
func (o *outlet) ended(e *entry) *entry {
	ended := *e
	if e.isOpen {
		ended.Ending = o.ending(e)
	}
	ended.hasReturned = false
	ended.isOpen, ended.isLost, ended.at, ended.messageNo = false, false, o.now, 0
	return &ended
}
