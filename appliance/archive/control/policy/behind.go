package policy

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// Backlog is the content of a policy that has lacked a copy for too long, although nothing has failed.
type Backlog struct {
	*Policy
	Count int
	Since time.Time
}

// patience is how long content may wait for its copies.
func (r *Rule) patience() time.Duration {
	if r.Hours != "" {
		return day + 2*r.Every
	}
	return max(time.Hour, 2*r.Every)
}

// busyPatience is that of a policy whose jobs go on completing, as in the first copy of a library.
const busyPatience = 7 * day

// Behind lists the backlogs of the enabled policies.
func (s *Service) Behind(ctx context.Context) (list []Backlog, err error) {
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		list = nil
		policies, err := selectPolicies(tx)
		for _, p := range policies {
			if err != nil || !p.Enabled {
				continue
			}
			b, busy := Backlog{Policy: p}, false
			b.Count, b.Since, busy, err = selectBacklog(tx, p.No, tx.Now().Add(-p.Rule.patience()))
			if err == nil && (b.Count == 0 || busy && tx.Now().Sub(b.Since) <= busyPatience) {
				b.Count, b.Since, err = selectBusyBacklog(tx, p.No, tx.Now().Add(-day))
			}
			if b.Count > 0 {
				list = append(list, b)
			}
		}
		return err
	})
	return list, err
}

// lacksCopy reports content that has fewer copies than the policy wants, and could have them.
func (pl *planner) lacksCopy(c *copies.Content) bool {
	source := pl.p.source(c)
	return source != nil && source.Sound() && (c.Independent() < pl.p.Rule.Copies || len(pl.missing(&pl.p.Rule, c)) > 0)
}

// missesDisk reports content whose copies suffice only with one that is away without leave.
func (pl *planner) missesDisk(c *copies.Content) bool {
	for _, x := range c.Copies {
		if x.Missed(pl.now) && slices.ContainsFunc(pl.p.Rule.On, func(p Place) bool { return p.Daemon == x.DaemonID }) {
			return true
		}
	}
	return c.IndependentAmong(func(x *copies.Copy) bool { return !x.Missed(pl.now) }) < min(pl.p.Rule.Copies, c.Independent())
}

// Absentees says, by number, which daemons are away and for how long they may be.
func (s *Service) Absentees(ctx context.Context) (map[int64]copies.Away, error) {
	return store.Get(ctx, s.o.Store, copies.Absentees)
}

// trackBacklog notes since when each member has waited for a copy, and returns what is to be stored. Unmet content is left to
// its own alert.
func (w *world) trackBacklog(p *Policy, plan Plan) (changes []memberChange) {
	lacking := map[string]bool{} // folders of only busy files share their key with the empty ones
	for i := range plan.Decisions {
		if d := &plan.Decisions[i]; d.lacksCopy && d.Verdict != Unmet {
			lacking[d.Key] = true
		}
	}
	for i := range plan.Decisions {
		d := &plan.Decisions[i]
		m, member := w.members[heldKey{p.No, d.Key}]
		behind := lacking[d.Key]
		if !member || behind != m.behindAt.IsZero() || d.comparing && behind {
			continue
		}
		m.behindAt = time.Time{}
		if behind {
			m.behindAt = w.now
		}
		changes = append(changes, memberChange{key: d.Key, member: m})
	}
	return changes
}

// Unkept is a daemon whose copies were verified before the server knew it.
type Unkept struct {
	Daemon uuid.UUID
	Name   string
	Copies int64
	Since  time.Time
}

// unkeptFor ends the alert for those who copy by hand.
const unkeptFor = 30 * day

// Unkept lists such daemons while no policy is enabled, which is how a server without its database looks.
func (s *Service) Unkept(ctx context.Context) ([]Unkept, error) {
	return store.Get(ctx, s.o.Store, func(tx store.Reader) ([]Unkept, error) { return selectUnkept(tx, tx.Now().Add(-unkeptFor)) })
}

// HasOverdue reports whether any content has waited for longer than the policy's patience, even if jobs go on completing.
func (s *Service) HasOverdue(ctx context.Context, p *Policy) (bool, error) {
	return store.Get(ctx, s.o.Store, func(tx store.Reader) (bool, error) {
		n, _, _, err := selectBacklog(tx, p.No, tx.Now().Add(-p.Rule.patience()))
		return n > 0, err
	})
}

// MaxUnchecked is how long the source's content may go unlisted before its backup is too old. It spans a weekend.
func (r *Rule) MaxUnchecked() time.Duration { return max(3*day, 2*r.Every) }

// LastChecked says, by number, when each policy last read all that it keeps at its source; zero: never.
func (s *Service) LastChecked(ctx context.Context) (all map[int64]time.Time, err error) {
	err = s.view(ctx, func(tx store.Reader, w *world) error {
		all = map[int64]time.Time{}
		for _, p := range w.policies {
			if p.Rule.Backup == nil {
				all[p.No] = w.listed[w.machine(p.Rule.Source).No]
			}
		}
		list, err := s.o.Backups.Load(tx)
		for _, b := range list {
			all[b.Policy.No] = clock.Sooner(all[b.Policy.No], b.Scanned.At)
		}
		return err
	})
	return all, err
}
