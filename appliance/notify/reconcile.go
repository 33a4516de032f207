package notify

import (
	"cmp"
	"context"
	"slices"
	"time"

	"signalbox/appliance/condition"
	"signalbox/store"
)

// round is one comparison of what is wrong with what the channels were told. It plans from memory, and writes at its end.
type round struct {
	*Service
	found   map[*condition.Condition]Standing
	now     time.Time
	elapsed time.Duration
	view    func(func(store.Reader) error) error

	fitting map[*Case][]IndexRow
	steps   []func(*store.Tx) error
	alerts  []*alert // that the steps write
	err     error    // of the first read that failed
}

// caseSet is the cases of all conditions, the gravest and oldest first.
type caseSet struct {
	ordered []*Case
	byID    map[CaseID]*Case
}

// Reconcile compares the cases with what each channel was last told, and sends the difference. A condition that is not in the map
// stays as it was. Without a difference it writes nothing. Its calls must not overlap.
func (s *Service) Reconcile(ctx context.Context, found map[*condition.Condition]Standing) error {
	r := &round{Service: s, found: found, now: s.opts.Clock.Now(), elapsed: s.opts.Clock.Elapsed(), fitting: map[*Case][]IndexRow{},
		view: func(read func(store.Reader) error) error { return s.st.View(ctx, read) }}
	r.err = s.reloadLedger(ctx)
	s.ledger.permissions.expire(s.index.seen(), r.elapsed)
	forPeople := r.gather(func(x Standing) []*Case { return x.Cases })
	forAutomation := r.gather(func(x Standing) []*Case { return x.ForAutomation })
	outlets := s.outlets()
	for _, o := range outlets {
		o.round, o.cases = r, forPeople
		if o.channel == nil {
			o.cases = forAutomation
		}
		o.reconcile()
	}
	r.reportRestore(outlets)
	if err := r.write(ctx); err != nil {
		return err
	}
	for _, o := range outlets {
		o.revise(ctx)
	}
	return r.err
}

func (r *round) gather(of func(Standing) []*Case) caseSet {
	set := caseSet{byID: map[CaseID]*Case{}}
	for _, standing := range r.found {
		for _, c := range of(standing) {
			if set.byID[c.CaseID] == nil {
				set.byID[c.CaseID] = c
				set.ordered = append(set.ordered, c)
			}
		}
	}
	slices.SortFunc(set.ordered, func(a, b *Case) int {
		return cmp.Or(cmp.Compare(a.Level, b.Level), a.Since.Compare(b.Since), cmp.Compare(a.Condition, b.Condition), cmp.Compare(a.Key, b.Key))
	})
	return set
}

func (o *outlet) reconcile() {
	alerts := append(o.openings(), o.closings()...)
	alerts = o.applyCeiling(alerts)
	if reminder := o.reminder(); reminder != nil {
		alerts = append(alerts, reminder)
	}
	for _, a := range alerts {
		o.alerts = append(o.alerts, a)
		for _, m := range a.messages() {
			o.steps = append(o.steps, m.write)
		}
	}
}

func (r *round) put(e *entry) {
	r.steps = append(r.steps, func(tx *store.Tx) error { return r.store(tx, e) })
}

// store writes an entry. Memory follows the commit.
func (r *round) store(tx *store.Tx, e *entry) error {
	e.unstored = false
	tx.AfterCommit(func() { r.ledger.account(e.channelNo).entries[e.CaseID] = e })
	return putEntry(tx, e)
}

func (r *round) drop(e *entry) {
	r.steps = append(r.steps, func(tx *store.Tx) error {
		tx.AfterCommit(func() { delete(r.ledger.account(e.channelNo).entries, e.CaseID) })
		return deleteEntry(tx, e)
	})
}

func (r *round) write(ctx context.Context) error {
	if len(r.steps) == 0 {
		return nil
	}
	write, cancel := context.WithTimeout(ctx, troubleWrite+time.Duration(len(r.fitting))*time.Millisecond)
	defer cancel()
	err := r.st.Update(write, "report conditions", func(tx *store.Tx) error {
		for _, step := range r.steps {
			if err := step(tx); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		for _, a := range r.alerts {
			a.countSent()
		}
		return nil
	}
	r.ledger.stale.Store(true) // the COMMIT may have happened
	if ctx.Err() == nil {
		r.bypassOutbox()
	}
	return err
}

// bypassOutbox sends the server's own trouble from memory. The rest waits for the database.
func (r *round) bypassOutbox() {
	ofServer := r.gather(func(x Standing) []*Case {
		return slices.DeleteFunc(slices.Clone(x.Cases), func(c *Case) bool { return c.Occurrence.audience() != audience{Scope: "home"} })
	})
	for _, o := range r.outlets() {
		o.round, o.cases = r, ofServer
		var news []*Case
		effects := map[CaseID][]*Case{}
		for _, c := range ofServer.ordered {
			if o.channel == nil || !o.isNews(c) {
				continue
			}
			if cause, isMuted := o.muting(c); isMuted {
				effects[cause] = append(effects[cause], c)
			} else {
				news = append(news, c)
			}
		}
		for _, c := range news {
			o.sendFromMemory(c, effects[c.CaseID])
		}
	}
}

func (o *outlet) sendFromMemory(c *Case, effects []*Case) {
	way := o.route(c)
	a := &alert{to: o, rule: way.catchAll, phase: Opened, incident: mustID(), cases: []*Case{c}}
	switch {
	case len(way.own) > 0:
		for _, rule := range way.own {
			rule.Channels = []Channel{*o.channel}
			o.directTo(rule, o.occurrence(c))
		}
	case way.catchAll != nil:
		a.effects = effects
		b := a.body(mustID(), bodyRef{way.catchAll.ProjectID.String(), way.catchAll.ProjectSlug})
		o.direct.wg.Go(func() { o.sendDirect(o.channel, b) })
	default:
		return
	}
	for _, e := range a.entries() {
		e.unstored = true
		o.entries[e.CaseID] = e
	}
}
