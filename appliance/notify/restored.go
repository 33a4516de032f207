package notify

import (
	"slices"
	"strings"
	"time"

	"signalbox/appliance/condition"
	"signalbox/store"
)

// restoredWait is how long, beyond the peers' grace period, the checks get to find what is wrong after a restore.
const restoredWait = time.Minute

// NoteRestore has the needs_attention rules say what is open, because a restored ledger does not know a channel's last word.
func (s *Service) NoteRestore(tx *store.Tx) error {
	tx.Hint(func() { s.ledger.stale.Store(true) })
	return putRestored(tx)
}

// reportRestore plans that message for every channel, once it is due.
func (r *round) reportRestore(outlets []*outlet) {
	l := &r.ledger
	if !l.isRestored {
		return
	}
	if l.restoreDue == 0 {
		l.restoreDue = r.elapsed + r.opts.Grace + restoredWait
	}
	if r.elapsed < l.restoreDue {
		return
	}
	for _, o := range outlets {
		if o.channel != nil {
			r.steps = append(r.steps, o.writeRestored)
		}
	}
	r.steps = append(r.steps, func(tx *store.Tx) error {
		tx.AfterCommit(func() { l.isRestored = false })
		return deleteRestored(tx)
	})
}

func (o *outlet) writeRestored(tx *store.Tx) error {
	rules := o.index.current().catchAlls(0)
	i := slices.IndexFunc(rules, func(r IndexRow) bool {
		return slices.ContainsFunc(r.Channels, func(c Channel) bool { return c.No == o.no })
	})
	if i < 0 {
		return nil
	}
	a := &alert{to: o, rule: &rules[i], phase: Restored}
	exists, err := canSend(tx, a.rule.RuleNo, o.no)
	if err != nil || !exists {
		return err
	}
	if err := a.takeOpenCases(tx); err != nil {
		return err
	}
	_, err = a.addToOutbox(tx, a.restoredBody())
	return err
}

// takeOpenCases gives the alert all that is wrong, or not known to be over, as far as the channel may know of it.
func (a *alert) takeOpenCases(tx store.Reader) error {
	o := a.to
	for _, c := range o.cases.ordered {
		rule := o.route(c).catchAll
		if rule == nil || c.Over || c.Level == condition.Advice || !o.isDue(c) && !o.knowsOf(c.CaseID) {
			continue
		}
		_, readers := o.wording(a.rule, c)
		allowed, err := rule.maySend(tx, o.channel, readers)
		if err != nil {
			return err
		}
		if allowed {
			a.cases = append(a.cases, c)
		}
	}
	for id, e := range o.entries {
		if !o.knowsOf(id) || o.cases.byID[id] != nil {
			continue
		}
		rule := o.catchAllFor(e)
		if rule == nil {
			continue
		}
		allowed, err := rule.maySend(tx, o.channel, e.audience())
		if err != nil {
			return err
		}
		if allowed {
			a.stillOpen = append(a.stillOpen, e)
		}
	}
	slices.SortFunc(a.stillOpen, func(x, y *entry) int { return strings.Compare(x.Title, y.Title) })
	return nil
}

func (a *alert) restoredBody() *body {
	open, unknown := a.titlesByGroup(a.cases), a.unconfirmed()
	title := "Signalbox's database went back to an earlier state"
	if len(open) > 0 {
		title += "; open now: " + strings.Join(open, "; ")
	}
	if len(unknown) > 0 {
		title += "; not yet known to be over: " + strings.Join(unknown, "; ")
	}
	if len(open)+len(unknown) == 0 {
		title += "; no problem is open now"
	}
	title = oneLine(cut(title, maxTitle))
	const detail = "It does not know which alerts it has sent since then, so those may get no all-clear. Go by this message instead."
	now, project := a.to.now.UTC(), bodyRef{a.rule.ProjectID.String(), a.rule.ProjectSlug}
	b := &body{SchemaVersion: 1, ID: mustID().String(), Type: string(NeedsAttention), Timestamp: now, Project: project,
		Rule: &bodyRef{a.rule.RuleID.String(), a.rule.RuleName}, Subject: cut("["+project.Name+"] "+title, maxSubject),
		Collected: max(a.count(), 1), FirstAt: now, LastAt: now, Detail: detail,
		Data: map[string]string{"phase": string(a.phase)}, URL: a.to.link("/")}
	b.Text = b.textOf([]string{title, detail, bullets("Open now:", open), bullets("Not yet known to be over:", unknown),
		nextStep("signalbox status")})
	return b
}
