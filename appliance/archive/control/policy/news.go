package policy

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/store"
)

// The least time between two notifications about one policy. Trouble that comes sooner is reported then.
const (
	notifyEvery = time.Hour
	// renotifyEvery applies while the policy stays unmet, since one full disk fails each new download.
	renotifyEvery = day
)

// news names the unmet content that has not been reported, except for lost or corrupt copies and held refreshes. Those have alerts
// of their own, which reach the same rules. If failed items explain all of it, it returns them too.
func (pl *planner) news(plan Plan) (names []string, failures []batch.Failure) {
	for i := range plan.Decisions {
		d := &plan.Decisions[i]
		if d.Verdict != Unmet || pl.reported[pl.p.No][d.Name] {
			continue
		}
		a := pl.lastTrouble(d.Key)
		switch {
		case a != nil:
			failures = append(failures, batch.Failure{Operation: a.operation, SourceNo: a.sourceNo, TargetNo: a.targetNo,
				HasJob: a.state == batch.Failed && a.jobNo != 0, At: a.endedAt})
		case d.corrupt, len(d.Held) > 0:
			continue
		case slices.ContainsFunc(pl.absent[d.Key], func(x copies.Absence) bool { return x.Alerted || x.Checking }):
			continue
		}
		names = append(names, d.Name)
	}
	if len(failures) < len(names) {
		return names, nil
	}
	return names, failures
}

// recovered names the reported content that is met again, or gone. Waiting, as during a retry, is no recovery.
func (pl *planner) recovered(plan Plan) []string {
	names := maps.Clone(pl.reported[pl.p.No])
	for i := range plan.Decisions {
		if plan.Decisions[i].Verdict != Met {
			delete(names, plan.Decisions[i].Name)
		}
	}
	return slices.Collect(maps.Keys(names))
}

// recordUnmet stores how much of a plan is unmet, and notifies of what is new.
func (s *Service) recordUnmet(w *world, p *Policy, plan Plan, write func(func(*store.Tx, *Policy) error) error) error {
	unmet, why := 0, ""
	for _, d := range plan.Decisions {
		if d.Verdict == Unmet {
			unmet++
			why = cmp.Or(why, archive.Clip(d.Name+": "+d.Why, 2048))
		}
	}
	pl := w.planner(p)
	names, failures := pl.news(plan)
	recovered := pl.recovered(plan)
	isFirst := p.UnmetSince.IsZero() || p.ToldAt.Before(p.UnmetSince)
	isNews := len(names) > 0
	if w.machine(p.Rule.Source).No == 0 && unmet == 0 {
		isNews = isFirst
		unmet, why = 1, "its source is forgotten"
	}
	pause := renotifyEvery
	if isFirst {
		pause = notifyEvery
	}
	notify := isNews && !w.now.Before(p.ToldAt.Add(pause))
	if unmet == p.Unmet && why == p.UnmetWhy && !notify && len(recovered) == 0 {
		return nil
	}
	return write(func(tx *store.Tx, p *Policy) error {
		p.Unmet, p.UnmetWhy = unmet, why
		if unmet == 0 {
			p.UnmetSince = time.Time{}
		} else if p.UnmetSince.IsZero() {
			p.UnmetSince = tx.Now()
		}
		if err := deleteReported(tx, p.No, recovered); err != nil {
			return err
		}
		if notify {
			p.ToldAt = tx.Now()
			if err := insertReported(tx, p.No, names); err != nil {
				return err
			}
			if err := s.o.Tell(tx, p, failures); err != nil {
				return err
			}
		}
		return putPolicy(tx, p)
	})
}
