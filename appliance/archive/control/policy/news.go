package policy

import (
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/store"
)

// The least time between two notifications about one kind of trouble of a policy. Trouble that comes sooner is reported then.
const (
	notifyEvery = time.Hour
	// renotifyEvery applies while the trouble lasts, since one full disk fails each new download.
	renotifyEvery = day
)

// TroubleKind sorts the reasons for unmet content, so that one which lasts hides no other. The values are stored.
type TroubleKind string

const (
	otherTrouble  TroubleKind = ""
	noSpace       TroubleKind = "space"
	jobFailed     TroubleKind = "failed"
	jobBlocked    TroubleKind = "blocked"
	nameCollision TroubleKind = "collision"
	wrongPath     TroubleKind = "path"
	// These two have alerts of their own, which reach the same rules.
	refreshHeld TroubleKind = "held"
	copyDamaged TroubleKind = "damaged"
)

var troubleTexts = map[TroubleKind]string{noSpace: ": a target has no space", jobFailed: ": a job has failed", jobBlocked: ": a job cannot start",
	refreshHeld: ": a refresh is held", copyDamaged: ": a copy is missing or corrupt",
	nameCollision: ": two folders have the same name", wrongPath: ": a path or root in its rule is wrong"}

// Suffix ends the title of an alert. It names nothing private.
func (k TroubleKind) Suffix() string { return troubleTexts[k] }

// Trouble is the content that is unmet for one kind of reason. Only NotifiedAt outlasts it.
type Trouble struct {
	Count      int       `json:"count,omitzero"`
	Why        string    `json:"why,omitzero"` // of the first
	Since      time.Time `json:"since,omitzero"`
	NotifiedAt time.Time `json:"notified_at,omitzero"`
}

// OpenTroubles are those of an unmet policy.
func (p *Policy) OpenTroubles() map[TroubleKind]Trouble {
	if len(p.troubles) == 0 { // its last plan was made by an earlier release
		return map[TroubleKind]Trouble{otherTrouble: {Count: p.Unmet, Why: p.UnmetWhy, Since: p.UnmetSince}}
	}
	open := maps.Clone(p.troubles)
	maps.DeleteFunc(open, func(_ TroubleKind, t Trouble) bool { return t.Count == 0 })
	return open
}

// kindOf is for an unmet decision. It also returns the failed item that explains it, if one does.
func (pl *planner) kindOf(d *Decision) (TroubleKind, *attempt) {
	a := pl.lastTrouble(d.Key)
	switch {
	case d.kind != otherTrouble:
		return d.kind, nil
	case a != nil && a.state == batch.Failed:
		return jobFailed, a
	case a != nil:
		return jobBlocked, a
	case len(d.Held) > 0:
		return refreshHeld, nil
	case d.corrupt, slices.ContainsFunc(pl.absent[d.Key], func(x copies.Absence) bool { return x.Alerted || x.Checking }):
		return copyDamaged, nil
	}
	return otherTrouble, nil
}

// report is the content of one notification.
type report struct {
	names    []string
	failures []batch.Failure
}

// troubles sums up the unmet decisions by kind, and returns the notifications that are due: for a kind that is new since the
// policy was last met, and for content that has not been reported.
func (pl *planner) troubles(unmet []Decision) (map[TroubleKind]Trouble, map[TroubleKind]report) {
	p, all, due := pl.p, map[TroubleKind]Trouble{}, map[TroubleKind]report{}
	for kind, t := range p.troubles {
		all[kind] = Trouble{NotifiedAt: t.NotifiedAt}
	}
	for i := range unmet {
		d := &unmet[i]
		kind, a := pl.kindOf(d)
		was := p.troubles[kind]
		if len(p.troubles) == 0 { // so that an upgrade repeats nothing
			was = Trouble{Since: p.UnmetSince, NotifiedAt: p.ToldAt}
		}
		t := all[kind]
		if t.Count == 0 {
			t = Trouble{Why: d.summary(), Since: was.Since, NotifiedAt: was.NotifiedAt}
			if t.Since.IsZero() || p.Unmet == 0 {
				t.Since = pl.now
			}
		}
		t.Count++
		pause := renotifyEvery
		if was.NotifiedAt.Before(t.Since) {
			pause = notifyEvery
		}
		isNews := !pl.reported[p.No][d.Name] || was.NotifiedAt.Before(p.UnmetSince)
		if isNews && kind != refreshHeld && kind != copyDamaged && !pl.now.Before(was.NotifiedAt.Add(pause)) {
			t.NotifiedAt = pl.now
			r := due[kind]
			r.names = append(r.names, d.Name)
			if a != nil {
				r.failures = append(r.failures, batch.Failure{Operation: a.operation, SourceNo: a.sourceNo, TargetNo: a.targetNo,
					HasJob: a.state == batch.Failed && a.jobNo != 0, At: a.endedAt})
			}
			due[kind] = r
		}
		all[kind] = t
	}
	return all, due
}

// summary is valid UTF-8, so that it equals what was stored of it as JSON.
func (d *Decision) summary() string {
	if d.Name == "" {
		return d.Why
	}
	return strings.ToValidUTF8(archive.Clip(d.Name+": "+d.Why, 2048), "?")
}

// recovered names the reported content that is met again, or gone. Waiting, as during a retry, is no recovery.
func (pl *planner) recovered(plan Plan) []string {
	names := maps.Clone(pl.reported[pl.p.No])
	if len(plan.Problems) > 0 { // these are reported without a name
		delete(names, "")
	}
	for i := range plan.Decisions {
		if plan.Decisions[i].Verdict != Met {
			delete(names, plan.Decisions[i].Name)
		}
	}
	return slices.Collect(maps.Keys(names))
}

// recordUnmet stores how much of a plan is unmet, and notifies of what is new.
func (s *Service) recordUnmet(w *world, p *Policy, plan Plan, write func(func(*store.Tx, *Policy) error) error) error {
	if w.machine(p.Rule.Source).No == 0 && (len(plan.Decisions) == 0 || plan.Decisions[0].Verdict != Unmet) {
		plan.Decisions = append([]Decision{{Verdict: Unmet, Why: "its source is forgotten"}}, plan.Decisions...)
	}
	unmet := slices.DeleteFunc(slices.Clone(plan.Decisions), func(d Decision) bool { return d.Verdict != Unmet })
	for _, problem := range plan.Problems {
		if !slices.ContainsFunc(unmet, func(d Decision) bool { return strings.HasSuffix(d.Why, problem) }) {
			unmet = append(unmet, Decision{Verdict: Unmet, Why: problem, kind: wrongPath})
		}
	}
	why := ""
	if len(unmet) > 0 {
		why = unmet[0].summary()
	}
	pl := w.planner(p)
	troubles, due := pl.troubles(unmet)
	recovered := pl.recovered(plan)
	if len(unmet) == p.Unmet && why == p.UnmetWhy && maps.Equal(troubles, p.troubles) && len(recovered) == 0 {
		return nil
	}
	return write(func(tx *store.Tx, p *Policy) error {
		p.Unmet, p.UnmetWhy, p.troubles = len(unmet), why, troubles
		if p.Unmet == 0 {
			p.UnmetSince = time.Time{}
		} else if p.UnmetSince.IsZero() {
			p.UnmetSince = w.now
		}
		if err := deleteReported(tx, p.No, recovered); err != nil {
			return err
		}
		for kind, r := range due {
			p.ToldAt = w.now
			if err := insertReported(tx, p.No, r.names); err != nil {
				return err
			}
			if err := s.o.Tell(tx, p, kind, r.failures); err != nil {
				return err
			}
		}
		return putPolicy(tx, p)
	})
}
