package notify

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/kit/pattern"
	"signalbox/store"
)

// Cause is a problem with an alert of its own, which explains an event.
type Cause struct {
	Trigger Trigger
	Name    string // as in its Occurrence
	Behind  *Cause // what explains this one in turn; may be nil
}

// causeLifetime is how long a dead worker explains anything. It is listed as long.
const causeLifetime = 24 * time.Hour

// Collect counts an occurrence for every rule that it fits, inside the transaction that stores its cause. It reads only memory
// when no rule fits. It returns the store's errors only.
func (s *Service) Collect(tx *store.Tx, o Occurrence) error {
	if err := s.collectForRules(tx, &o); err != nil {
		return err
	}
	return s.automate(tx, &o)
}

func (s *Service) collectForRules(tx *store.Tx, o *Occurrence) error {
	rules, err := s.rules(tx)
	if err != nil {
		return err
	}
	for _, r := range rules.fitting(o) {
		if r.Trigger == NeedsAttention && o.isCase() {
			continue
		}
		if err := s.collectFor(tx, r, *o); err != nil {
			return err
		}
	}
	return nil
}

// fitting returns the rules that an occurrence fits: those of its own trigger first, then the catch-alls of all projects.
func (set ruleSet) fitting(o *Occurrence) (out []IndexRow) {
	if o.CatchAllsOnly {
		return set.catchAlls(o.ProjectNo)
	}
	for _, r := range set[indexKey{o.ProjectNo, o.Trigger}] {
		collected := o.FormerName != "" && pattern.Matches(r.Pattern, o.FormerName)
		if !collected && pattern.Matches(r.Pattern, o.Name) {
			out = append(out, r)
		}
	}
	if o.Routine {
		return out
	}
	return append(out, set.catchAlls(o.ProjectNo)...)
}

// catchAlls returns those of all projects that do not leave this one out.
func (set ruleSet) catchAlls(projectNo int64) []IndexRow {
	return slices.DeleteFunc(slices.Clone(set[indexKey{0, NeedsAttention}]), func(r IndexRow) bool { return r.excludes(projectNo) })
}

// collectFor counts an occurrence for one rule that it fits, unless none of the rule's channels is to get it.
func (s *Service) collectFor(tx *store.Tx, r IndexRow, o Occurrence) error {
	rules, err := s.rules(tx)
	if err != nil {
		return err
	}
	var skip []int64
	for i := range r.Channels {
		send, err := s.sendsNow(tx, rules, &r, &r.Channels[i], &o)
		if err != nil {
			return err
		}
		if !send {
			skip = append(skip, r.Channels[i].No)
		}
	}
	if len(skip) > 0 && len(skip) == len(r.Channels) {
		return nil
	}
	return collectInGroup(tx, Collected{RuleNo: r.RuleNo, Key: r.groupKey(&o, skip), Most: maxGroups, At: o.At, Fresh: s.wakeDue,
		Sample: func() ([]byte, error) { return o.sample(skip) }})
}

// groupKey keeps apart occurrences that go to different channels, because a group sends one message for all of its own.
func (r *IndexRow) groupKey(o *Occurrence, skip []int64) string {
	key := o.key()
	if r.Trigger == NeedsAttention {
		key = fmt.Sprintf("%d %s %s", o.ProjectNo, o.Trigger, key)
	}
	if len(skip) > 0 {
		key = fmt.Sprintf("%v %s", skip, key)
	}
	return cutBytes(key, maxKey)
}

// sendsNow is sends, except for an event whose causes the channel is alerted of.
func (s *Service) sendsNow(tx *store.Tx, rules ruleSet, r *IndexRow, c *Channel, o *Occurrence) (bool, error) {
	send, err := rules.sends(tx, r, c, o)
	if err != nil || !send {
		return false, err
	}
	if o.isCase() && s.isPager(c) { // a needs_attention rule takes precedence there; see outlet.route
		covered, err := rules.reaches(tx, c, o, func(other *IndexRow) bool { return other.Trigger == NeedsAttention })
		if err != nil || covered {
			return false, err
		}
	}
	explained, err := rules.explains(tx, c, o)
	return explained == o.hasOutlasted, err
}

// sends decides whether a rule sends an occurrence to one of its channels.
func (set ruleSet) sends(tx store.Reader, r *IndexRow, c *Channel, o *Occurrence) (bool, error) {
	if o.onlyTo != 0 && o.onlyTo != c.No {
		return false, nil
	}
	allowed, err := r.maySend(tx, c, o.audience())
	if err != nil || !allowed || o.spares(c) {
		return false, err
	}
	if r.Trigger == NeedsAttention {
		covered, err := set.reaches(tx, c, o, func(other *IndexRow) bool {
			return other.Trigger != NeedsAttention || other.RuleNo < r.RuleNo
		})
		if err != nil || covered {
			return false, err
		}
	}
	return true, nil
}

func (o *Occurrence) spares(c *Channel) bool {
	return o.NotTo == c.ID || slices.Contains(o.SentTo, c.ID.String())
}

// explains reports whether an occurrence has causes, and the channel gets the alerts of them all.
func (set ruleSet) explains(tx store.Reader, c *Channel, o *Occurrence) (bool, error) {
	for i := range o.Causes {
		heard, err := set.heard(tx, c, o.ProjectNo, &o.Causes[i])
		if err != nil || !heard {
			return false, err
		}
	}
	return len(o.Causes) > 0, nil
}

// heard reports whether a channel gets the alert of a cause, or of what is behind it.
func (set ruleSet) heard(tx store.Reader, c *Channel, projectNo int64, cause *Cause) (bool, error) {
	for ; cause != nil; cause = cause.Behind {
		alert := Occurrence{ProjectNo: projectNo, Trigger: cause.Trigger, Name: cause.Name}
		heard, err := set.reaches(tx, c, &alert, func(*IndexRow) bool { return true })
		if err != nil || heard {
			return heard, err
		}
	}
	return false, nil
}

// reaches reports whether one of the rules that count leads an occurrence to the channel.
func (set ruleSet) reaches(tx store.Reader, c *Channel, o *Occurrence, counts func(*IndexRow) bool) (bool, error) {
	for _, r := range set.fitting(o) {
		if !counts(&r) || !slices.ContainsFunc(r.Channels, func(x Channel) bool { return x.No == c.No }) {
			continue
		}
		allowed, err := r.maySend(tx, c, o.audience())
		if err != nil || allowed {
			return allowed, err
		}
	}
	return false, nil
}

// directRules chooses rules and channels from memory, for trouble that the database cannot store. Permissions cannot be read
// then, so every catch-all gets what any system_trouble rule would.
func (s *Service) directRules(o *Occurrence) []IndexRow {
	rules := s.index.current().fitting(o)
	served := map[int64]bool{}
	for i := range rules {
		r := &rules[i]
		if r.Trigger == NeedsAttention {
			r.Channels = slices.DeleteFunc(slices.Clone(r.Channels), func(c Channel) bool { return served[c.No] })
		}
		for _, c := range r.Channels {
			served[c.No] = true
		}
	}
	return rules
}
