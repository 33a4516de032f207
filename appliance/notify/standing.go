package notify

import (
	"context"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/attention/condition"
	"signalbox/store"
)

// Standing is what a check has found of one condition.
type Standing struct {
	Cases []Case
	Off   bool // its part is not running, so a case that is gone has not recovered
}

// Case is one cause of a condition.
type Case struct {
	Key     string // the same for as long as the cause lasts, also across restarts
	Stage   string // a change to any value but "" notifies again
	Due     bool   // it has lasted long enough to notify
	Message Occurrence
}

// rediscovery is how long after a start the server's own conditions get to show again. Much of their evidence is in memory, so
// until then their absence proves nothing.
const rediscovery = 15 * time.Minute

// automationRules stands for all of those in place of the number of a notification rule.
const automationRules = 0

type reportKey struct {
	ruleNo         int64
	condition, key string
}

// A report says that a rule has notified of a case. It is kept by rule, so that a new rule learns of what is already wrong.
type report struct {
	stage string
	at    time.Time
	seen  bool // this process has found the case
	// withheld is set if the rule's owners may not know of the case. It is not stored, and is decided again when any rule changes.
	withheld bool
}

// reports mirrors the table notification_conditions, plus what was sent while that could not be written.
type reports map[reportKey]report

func (all reports) has(name string) bool {
	for k := range all {
		if k.condition == name {
			return true
		}
	}
	return false
}

// A change is a case that begins or ends for one rule.
type change struct {
	reportKey
	ends     bool
	stage    string
	rule     IndexRow
	message  *Occurrence // nil: it ends in silence
	withheld bool        // set by apply
}

// Reconcile notifies each rule once of each case, and forgets the cases that have ended. A condition that is not in the map stays
// as it was. Without a change it does not touch the database. Calls of Reconcile and Covers must not overlap.
func (s *Service) Reconcile(ctx context.Context, found map[*condition.Condition]Standing) error {
	edits := s.index.seen()
	if edits != s.reportedUnder {
		maps.DeleteFunc(s.reported, func(_ reportKey, r report) bool { return r.withheld })
		s.reportedUnder = edits
	}
	changes := append(s.begun(found), s.ended(found)...)
	if len(changes) == 0 {
		return nil
	}
	write, cancel := context.WithTimeout(ctx, troubleWrite)
	defer cancel()
	err := s.st.Update(write, "report conditions", func(tx *store.Tx) error {
		for i := range changes {
			if err := s.apply(tx, &changes[i]); err != nil {
				return err
			}
		}
		return nil
	})
	for _, c := range changes {
		switch {
		case err == nil && c.ends:
			delete(s.reported, c.reportKey)
		case err == nil, ctx.Err() == nil && s.bypassOutbox(c):
			s.reported[c.reportKey] = report{stage: c.stage, at: s.opts.Clock.Now(), seen: true, withheld: c.withheld && err == nil}
		}
	}
	return err
}

func (s *Service) begun(found map[*condition.Condition]Standing) (changes []change) {
	for _, row := range condition.All() {
		for _, c := range found[row].Cases {
			c.Message.At = s.opts.Clock.Now()
			rules := s.index.current().fitting(&c.Message)
			if s.automates(row.Trigger) && !c.Message.CatchAllsOnly {
				rules = append(rules, IndexRow{RuleNo: automationRules})
			}
			for _, r := range rules {
				k := reportKey{r.RuleNo, row.Name, c.Key}
				before, known := s.reported[k]
				isNews := !known || c.Stage != "" && c.Stage != before.stage
				hasOutlet := r.RuleNo == automationRules || len(r.Channels) > 0
				if c.Due && isNews && hasOutlet {
					changes = append(changes, change{reportKey: k, stage: c.Stage, rule: r, message: &c.Message})
				}
			}
		}
	}
	return changes
}

func (s *Service) ended(found map[*condition.Condition]Standing) (changes []change) {
	now := s.opts.Clock.Now()
	catchAlls := s.index.current()[indexKey{0, NeedsAttention}]
	for k, r := range s.reported {
		row := condition.Named(k.condition)
		state, checked := found[row]
		if slices.ContainsFunc(state.Cases, func(c Case) bool { return c.Key == k.key }) {
			r.seen = true
			s.reported[k] = r
			continue
		}
		if !checked || row.Scope == condition.Server && !r.seen && now.Sub(s.start).Abs() < rediscovery {
			continue
		}
		end := change{reportKey: k, ends: true}
		// Rules for one trigger get no all-clear: their receivers take every message for an alert.
		i := slices.IndexFunc(catchAlls, func(rule IndexRow) bool { return rule.RuleNo == k.ruleNo })
		if i >= 0 && row.AllClear && !state.Off && !r.withheld {
			end.rule, end.message = catchAlls[i], allClear(row, now)
		}
		// An all-clear waits out the rule's group time, so that trouble which comes and goes is one alert.
		if now.Sub(r.at).Abs() >= end.rule.Group {
			changes = append(changes, end)
		}
	}
	return changes
}

func allClear(row *condition.Condition, at time.Time) *Occurrence {
	o := ServerTrouble(row, "")
	o.Trigger, o.Title, o.At = Resolved, "Resolved: "+row.Title, at
	return &o
}

func (s *Service) apply(tx *store.Tx, c *change) error {
	if c.ends {
		if err := deleteReport(tx, c.reportKey); err != nil || c.message == nil {
			return err
		}
		return s.collectFor(tx, c.rule, *c.message)
	}
	c.withheld = c.ruleNo != automationRules
	for i := 0; c.withheld && i < len(c.rule.Channels); i++ {
		allowed, err := c.rule.maySend(tx, &c.rule.Channels[i], c.message.audience())
		if err != nil {
			return err
		}
		c.withheld = !allowed
	}
	if c.withheld {
		return nil
	}
	// The row is there already if the outcome of an earlier COMMIT was unknown.
	isNew, err := putReport(tx, c.reportKey, c.stage)
	switch {
	case err != nil || !isNew:
		return err
	case c.ruleNo == automationRules:
		return s.automate(tx, c.message)
	}
	return s.collectFor(tx, c.rule, *c.message)
}

// bypassOutbox sends the server's own trouble from memory, and reports whether it has. The rest waits for the database, without
// which no permission can be checked.
func (s *Service) bypassOutbox(c change) bool {
	if c.ends || c.ruleNo == automationRules || c.message.audience() != (audience{Scope: "home"}) {
		return false
	}
	for _, r := range s.directRules(c.message) {
		if r.RuleNo == c.ruleNo {
			s.directTo(r, c.message)
		}
	}
	return true
}
