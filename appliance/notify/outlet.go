package notify

import (
	"cmp"
	"slices"
	"time"

	"signalbox/appliance/condition"
	"signalbox/store"
)

// outlet is a channel, or the automation rules, during one round.
type outlet struct {
	*round
	*account
	no      int64
	channel *Channel // nil: automation rules
	pages   bool     // the channel is a pager
	cases   caseSet
	leaders map[CaseID][]CaseID // by the cause that they explain instead
}

// outlets returns the enabled channels that some enabled rule leads to, and the two kinds of automation rules.
func (s *Service) outlets() []*outlet {
	all := []*outlet{{no: automationByTrigger}, {no: automationCatchAll}}
	for key, rules := range s.index.current() {
		for i := 0; key.project == 0 && i < len(rules); i++ {
			for _, c := range rules[i].Channels {
				if !slices.ContainsFunc(all, func(o *outlet) bool { return o.no == c.No }) {
					all = append(all, &outlet{no: c.No, channel: &c, pages: s.isPager(&c)})
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b *outlet) int { return cmp.Compare(a.no, b.no) })
	for _, o := range all {
		o.account = s.ledger.account(o.no)
	}
	return all
}

// route is how a case reaches an outlet.
type route struct {
	own       []IndexRow // rules for its trigger; they take precedence for the alert, except at a pager
	catchAll  *IndexRow
	automates bool
}

func (r route) exists() bool { return len(r.own) > 0 || r.catchAll != nil || r.automates }

// interval is the least time between two messages about one incident.
func (r route) interval() time.Duration {
	if len(r.own) == 0 && r.catchAll != nil {
		return r.catchAll.Group
	}
	return 0 // rules for one trigger have their groups
}

func (o *outlet) route(c *Case) (way route) {
	if o.channel == nil {
		return route{automates: o.automatesCase(c)}
	}
	rules, known := o.fitting[c]
	if !known {
		rules = o.index.current().fitting(&c.Occurrence)
		o.fitting[c] = rules
	}
	for i := range rules {
		r := &rules[i]
		switch {
		case c.Occurrence.spares(o.channel) || !o.leadsHere(r, c.Row, c.Occurrence.audience()):
		case r.Trigger == NeedsAttention:
			if !o.hasCard(&c.Subject) {
				way.catchAll = cmp.Or(way.catchAll, r)
			}
		case c.Row.Timing != condition.WithCause || !r.UpdatedAt.After(c.latest()):
			way.own = append(way.own, *r)
		}
	}
	if o.pages && way.catchAll != nil { // it could not close an alert that another rule has opened
		way.own = nil
	}
	return way
}

func (o *outlet) automatesCase(c *Case) bool {
	if c.Occurrence.CatchAllsOnly {
		return false
	}
	if o.no == automationCatchAll {
		return c.ProjectNo != 0 && o.automates(string(NeedsAttention))
	}
	return o.automates(c.Row.Trigger)
}

// catchAllFor finds the needs_attention rule that may tell this channel of the end of a case.
func (o *outlet) catchAllFor(e *entry) *IndexRow {
	if o.channel == nil || o.hasCard(&e.Subject) {
		return nil
	}
	rules := o.index.current().fitting(&Occurrence{ProjectNo: e.ProjectNo, CatchAllsOnly: true})
	for i := range rules {
		if o.leadsHere(&rules[i], condition.Named(e.Condition), e.audience()) {
			return &rules[i]
		}
	}
	return nil
}

func (e *entry) audience() audience {
	if e.Audience != (audience{}) {
		return e.Audience
	}
	row := condition.Named(e.Condition) // the entry is from before the ledger
	return audience{ProjectNo: e.ProjectNo, Scope: row.Resource, AdminOnly: row.AdminOnly}
}

// leadsHere lets failing writes through, since permissions cannot be relied on then.
func (o *outlet) leadsHere(r *IndexRow, row *condition.Condition, a audience) bool {
	if !slices.ContainsFunc(r.Channels, func(c Channel) bool { return c.No == o.no }) {
		return false
	}
	return r.isOpen(a) || row == condition.Database || o.ownersMayKnow(r, a)
}

// permissionsLast bounds how long a changed permission goes unnoticed when a message is planned. Sending checks it again.
const permissionsLast = time.Minute

type permissionKey struct {
	ruleOwner, channelOwner string
	audience                audience
}

// permissionCache spares the database a read at every check for a case that is withheld.
type permissionCache struct {
	allowed map[permissionKey]bool
	edits   int
	until   time.Duration
}

func (p *permissionCache) expire(edits int, now time.Duration) {
	if p.allowed == nil || edits != p.edits || now >= p.until {
		*p = permissionCache{allowed: map[permissionKey]bool{}, edits: edits, until: now + permissionsLast}
	}
}

func (o *outlet) ownersMayKnow(r *IndexRow, a audience) bool {
	key := permissionKey{r.MadeBy, o.channel.SettingsBy, a}
	allowed, known := o.ledger.permissions.allowed[key]
	if known {
		return allowed
	}
	err := o.view(func(tx store.Reader) (err error) {
		allowed, err = a.includesOwners(tx, r.MadeBy, o.channel)
		return err
	})
	if err != nil {
		o.err = cmp.Or(o.err, err)
		return a == audience{Scope: "home"} // the server's own trouble names nothing private, and may be why the read has failed
	}
	o.ledger.permissions.allowed[key] = allowed
	return allowed
}

// wording returns the words that the channel may have, and who else may read them.
func (o *outlet) wording(r *IndexRow, c *Case) (*Wording, audience) {
	admins := audience{Scope: c.AdminScope, AdminOnly: true}
	if c.AdminWording != nil && r != nil && o.ownersMayKnow(r, admins) {
		return c.AdminWording, admins
	}
	return &c.Wording, c.Occurrence.audience()
}

func (o *outlet) occurrence(c *Case) *Occurrence {
	x := c.Occurrence
	if x.At.IsZero() {
		x.At = o.now
	}
	return &x
}

// passOn gives a case to the rules for its trigger or to automation rules. Those of a WithCause row have had it from its
// transaction, unless that has spared them.
func (o *outlet) passOn(tx *store.Tx, c *Case, way route) error {
	if c.Row.Timing == condition.WithCause && !(c.Row.Spares && o.spared[c.CaseID]) {
		return nil
	}
	if err := c.complete(tx); err != nil {
		return err
	}
	x := o.occurrence(c)
	if o.channel == nil {
		x.Routine = o.no == automationByTrigger
		if o.no == automationCatchAll {
			x.Trigger = NeedsAttention
		}
		return o.automate(tx, x)
	}
	for _, r := range way.own {
		x.onlyTo = o.no
		if err := o.collectFor(tx, r, *x); err != nil {
			return err
		}
	}
	return nil
}

func (c *Case) complete(tx store.Reader) error {
	complete := c.Complete
	if complete == nil {
		return nil
	}
	c.Complete = nil
	return complete(tx, c)
}
