package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

const (
	// recoveryTime is how long an effect may outlast its cause before it is a problem of its own.
	recoveryTime = 5 * time.Minute
	// gatherTime is how long a case waits for others of its group that are about to become due.
	gatherTime = 20 * time.Second
	// longestInterval is where the doubling of the time between messages about one incident stops.
	longestInterval = time.Hour
	// maxCauseDepth ends a circle of causes.
	maxCauseDepth = 8
)

// batchKey names the cases that one message can announce. The incident is uuid.Nil for a new one.
type batchKey struct {
	group    string
	incident uuid.UUID
	alone    CaseID // set if the case shares no message
}

// openings plans what the outlet has yet to learn of the open cases, and returns the messages for its needs_attention rule.
func (o *outlet) openings() []*alert {
	effects := map[CaseID][]*Case{}
	gathering := map[string]bool{}
	var news []*Case
	spared := map[CaseID]bool{}
	o.findLeaders()
	maps.DeleteFunc(o.mutedBy, o.isMutingOver)
	for _, c := range o.cases.ordered {
		o.refresh(c)
		if !o.isUntold(c) || !o.route(c).exists() || o.joinsAllClear(c) {
			continue
		}
		cause, isMuted := o.muting(c)
		spared[c.CaseID] = isMuted || o.spared[c.CaseID]
		switch {
		case c.Over && o.mutedBy[c.CaseID] != muting{}: // it has ended within the incident of its cause
			o.put(o.ended(o.opened(c, mustID())))
		case isMuted:
			effects[cause] = append(effects[cause], c)
		case !o.isDue(c):
			gathering[c.Group] = true
		default:
			news = append(news, c)
		}
	}
	o.spared = spared
	return o.batch(o.gathered(news, gathering), effects)
}

// refresh keeps in memory what is known of an open case's subject. An entry from before the ledger gets its words here.
func (o *outlet) refresh(c *Case) {
	e := o.entries[c.CaseID]
	if e == nil || !e.isOpen {
		return
	}
	e.Subject, e.Seen = c.Subject, true
	// Its end was not announced, because that waited for others. So the channel may not know that this is new trouble.
	since, hadEnded := o.endedSince[c.CaseID]
	if hadEnded && !c.Over && o.elapsed-since >= gatherTime && e.Returns < freeReturns && o.route(c).interval() > 0 &&
		o.now.Sub(e.at).Abs() >= o.route(c).interval()/shortestPart {
		e.hasReturned = true
		e.Returns++
	}
	if e.Title == "" && !e.unstored {
		known := o.opened(c, e.incident)
		known.at, known.stage = e.at, e.stage
		o.put(known)
	}
}

// isUntold reports whether the outlet's last word on a case falls short of it.
func (o *outlet) isUntold(c *Case) bool {
	e := o.entries[c.CaseID]
	switch {
	case o.isOvertaken(c):
		return false
	case c.Over:
		way := o.route(c)
		return way.catchAll != nil && way.catchAll.UpdatedAt.Before(c.LastAt) && (e == nil || !e.isOpen && e.at.Before(c.LastAt))
	case e == nil || !e.isOpen:
		return true
	}
	if e.isLost || e.hasReturned {
		return true
	}
	if c.StageGrows {
		return c.Stage > e.stage
	}
	return c.Stage != "" && c.Stage != e.stage
}

func (o *outlet) isDue(c *Case) bool { return c.Due && !(c.Tentative && o.route(c).interval() > 0) }

func (o *outlet) isNews(c *Case) bool { return o.isDue(c) && o.isUntold(c) }

// knowsOf reports whether the outlet was told of a case that has not ended since.
func (o *outlet) knowsOf(id CaseID) bool {
	e := o.entries[id]
	return e != nil && e.isOpen && o.ending(e).Outcome == ""
}

func (o *outlet) leads(c *Case) bool { return c.Leads && (o.channel == nil || len(o.route(c).own) > 0) }

func (o *outlet) findLeaders() {
	o.leaders = map[CaseID][]CaseID{}
	for _, c := range o.cases.ordered {
		for i := 0; o.leads(c) && i < len(c.Causes); i++ {
			o.leaders[c.Causes[i]] = append(o.leaders[c.Causes[i]], c.CaseID)
		}
	}
}

func (o *outlet) causes(c *Case) []CaseID {
	if o.leads(c) {
		return nil
	}
	return slices.Concat(c.Causes, o.leaders[c.CaseID])
}

// causeOf finds the case that explains another to this outlet: one that it knows of, or is about to.
func (o *outlet) causeOf(c *Case, depth int) (CaseID, bool) {
	causes := o.causes(c)
	if i := slices.IndexFunc(causes, o.knowsOf); i >= 0 {
		return causes[i], true
	}
	for _, id := range causes {
		cause := o.cases.byID[id]
		if cause == nil || cause.Over || depth == maxCauseDepth {
			continue
		}
		if root, found := o.causeOf(cause, depth+1); found {
			return root, true
		}
		if o.route(cause).exists() {
			return id, true
		}
	}
	return CaseID{}, false
}

// muting reports whether the outlet is spared a case for now, and by which cause. An effect that remains when its cause is fixed is
// spared only in favour of a message that will name it, or that covers it.
func (o *outlet) muting(c *Case) (CaseID, bool) {
	if o.no == automationByTrigger {
		return CaseID{}, false
	}
	if cause, isCovered := o.cover(c); isCovered {
		return cause, true
	}
	cause, found := o.causeOf(c, 0)
	switch {
	case c.Remains:
		return cause, found && !o.knowsOf(cause) && o.channel != nil && !o.pages && len(o.route(c).own) == 0
	case found && o.knowsOf(cause):
		o.mutedBy[c.CaseID] = muting{cause: cause, at: o.elapsed}
	}
	if found {
		return cause, true
	}
	last, recovers := o.mutedBy[c.CaseID]
	return last.cause, recovers
}

// gathered leaves out the news whose group is still growing.
func (o *outlet) gathered(news []*Case, gathering map[string]bool) []*Case {
	dueSince := map[CaseID]time.Duration{}
	for _, c := range news {
		since, known := o.dueSince[c.CaseID]
		if !known {
			since = o.elapsed
		}
		dueSince[c.CaseID] = since
		if o.elapsed-since >= gatherTime {
			delete(gathering, c.Group)
		}
	}
	o.dueSince = dueSince
	return slices.DeleteFunc(news, func(c *Case) bool {
		return o.route(c).interval() > 0 && gathering[c.Group]
	})
}

// incidents says which open incident a new case would join.
type incidents struct {
	byGroup, byCause map[string]uuid.UUID
	latest           map[uuid.UUID]*entry
	byGist           map[gist]*entry
}

type gist struct{ group, text string }

func (o *outlet) openIncidents() incidents {
	all := incidents{map[string]uuid.UUID{}, map[string]uuid.UUID{}, map[uuid.UUID]*entry{}, map[gist]*entry{}}
	for id, e := range o.entries {
		_, awaitsAllClear := o.endedSince[id]
		if !o.knowsOf(id) && !(awaitsAllClear && e.Group != "") {
			continue
		}
		if e.Group != "" {
			all.byGroup[e.Group] = newer(all.byGroup[e.Group], e.incident)
		}
		if c := o.cases.byID[id]; c != nil {
			if c.Gist != "" && !c.Over && o.route(c).interval() > 0 {
				all.byGist[gist{c.Group, c.Gist}] = e
			}
			for _, cause := range o.causes(c) {
				all.byCause[cause.String()] = newer(all.byCause[cause.String()], e.incident)
			}
		}
		if last := all.latest[e.incident]; last == nil || cmp.Or(e.at.Compare(last.at), cmp.Compare(e.FollowUps, last.FollowUps)) > 0 {
			all.latest[e.incident] = e
		}
	}
	return all
}

// newer picks the later of two incidents, whose ids begin with their time.
func newer(a, b uuid.UUID) uuid.UUID {
	if slices.Compare(a[:], b[:]) > 0 {
		return a
	}
	return b
}

func (o *outlet) groupOf(c *Case) string {
	if c.Series != "" && o.route(c).interval() == 0 {
		return c.Series
	}
	return c.Group
}

// joinsSilently adds a new case to the incident that has said all that it would.
func (o *outlet) joinsSilently(c *Case, open incidents) bool {
	alike := open.byGist[gist{c.Group, c.Gist}]
	if known := o.entries[c.CaseID]; alike == nil || alike.isLost || known != nil && known.isOpen || o.route(c).interval() == 0 {
		return false
	}
	e := o.opened(c, alike.incident)
	e.at, e.FollowUps, e.messageNo = alike.at, alike.FollowUps, alike.messageNo
	o.put(e)
	return true
}

// incidentOf returns the open incident that a case belongs to, and whether the case only adds more of the same to it.
func (o *outlet) incidentOf(c *Case, open incidents) (id uuid.UUID, moreOfTheSame bool) {
	if e := o.entries[c.CaseID]; e != nil && e.isOpen {
		isFirstTurn := !c.StageGrows && e.FollowUps == 0
		return e.incident, !e.isLost && !e.hasReturned && !isFirstTurn
	}
	if o.pages && o.route(c).interval() > 0 {
		return o.incidentAtPager(c, open)
	}
	if id, found := open.byGroup[o.groupOf(c)]; found {
		return id, true
	}
	if cause, found := o.causeOf(c, 0); found && o.knowsOf(cause) {
		return o.entries[cause].incident, false
	}
	return open.byCause[c.String()], false
}

// batch makes one message of each group's news, and passes on what other rules take.
func (o *outlet) batch(news []*Case, effects map[CaseID][]*Case) (alerts []*alert) {
	if len(news) == 0 {
		return nil
	}
	open := o.openIncidents()
	batches := map[batchKey]*alert{}
	passedOn := map[string]uuid.UUID{} // the incidents, by group
	for _, c := range news {
		if o.joinsSilently(c, open) {
			continue
		}
		way := o.route(c)
		incident, moreOfTheSame := o.incidentOf(c, open)
		last := open.latest[incident]
		if moreOfTheSame && last != nil && !last.HeldBack && o.now.Sub(last.at).Abs() < doubled(c.followUpTime(way), last.FollowUps) {
			continue
		}
		takesBack := way.interval() == 0 && o.takesBackAllClear(c, way)
		if !takesBack && way.interval() == 0 && c.SharesCause && c.Row.Repeats > 0 {
			if moreOfTheSame && last != nil && o.now.Sub(last.at).Abs() < c.Row.Repeats {
				continue
			}
			series := o.groupOf(c)
			if passedOn[series] == uuid.Nil {
				passedOn[series] = cmp.Or(incident, mustID())
				o.steps = append(o.steps, func(tx *store.Tx) error { return o.passOn(tx, c, way) })
			}
			o.put(o.opened(c, passedOn[series]))
			continue
		}
		if way.interval() == 0 && !(takesBack && o.isHeldBack(c)) { // or it has been passed on before
			o.steps = append(o.steps, func(tx *store.Tx) error { return o.passOn(tx, c, way) })
		}
		if way.interval() == 0 && !takesBack {
			o.put(o.opened(c, mustID()))
			continue
		}
		key := batchKey{group: c.Group, incident: incident}
		if o.pages && !c.SharesCause {
			key.alone = c.CaseID
		}
		a := batches[key]
		if a == nil {
			a = o.newOpening(way.catchAll, c, last)
			batches[key] = a
			alerts = append(alerts, a)
		}
		a.cases = append(a.cases, c)
		a.effects = append(a.effects, effects[c.CaseID]...)
	}
	return alerts
}

// followUpTime is how long more of the same waits at first. Data at risk waits less: it may be ransomware beside a harmless hold.
func (c *Case) followUpTime(way route) time.Duration {
	if c.SharesCause && c.remindsDaily() {
		return way.interval() / shortestPart
	}
	return way.interval()
}

// newOpening begins a message that opens an incident or, if there is a last entry, follows that up.
func (o *outlet) newOpening(rule *IndexRow, c *Case, last *entry) *alert {
	a := &alert{to: o, rule: rule, phase: Opened, incident: mustID()}
	if last == nil {
		return a
	}
	a.incident, a.followUps = last.incident, last.FollowUps
	if !last.isLost {
		a.followUps++
	}
	if !last.isLost || last.HeldBack && last.FollowUps > 0 {
		a.phase = Worse
	}
	return a
}

// opened makes the entry for a case of which the outlet is told now.
func (o *outlet) opened(c *Case, incident uuid.UUID) *entry {
	e := &entry{channelNo: o.no, Subject: c.Subject, incident: incident, isOpen: true, stage: c.Stage, at: o.now}
	e.Seen, e.Pattern = true, c.Occurrence.Name
	words, readers := o.wording(o.route(c).catchAll, c)
	e.Title, e.Audience = oneLine(cut(words.Title, maxTitle)), readers
	e.AllClear = oneLine(cut(words.AllClear, maxTitle))
	if c.SharesCause {
		e.Group = o.groupOf(c)
	}
	e.OpenedAt = o.now
	switch before := o.entries[c.CaseID]; {
	case before == nil:
	case before.isOpen:
		e.Returns, e.OpenedAt = before.Returns, before.OpenedAt
	case o.now.Sub(before.at).Abs() < flappingTime:
		e.Returns = before.Returns + 1
	}
	return e
}

// doubled doubles an interval n times, up to longestInterval. One that is longer to begin with stays.
func doubled(interval time.Duration, n int) time.Duration {
	return max(interval, min(interval<<min(n, 10), longestInterval))
}

// mustID makes an id. The system's random source does not fail.
func mustID() uuid.UUID { return uuid.Must(uuid.NewV7()) }
