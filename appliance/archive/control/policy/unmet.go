package policy

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/store"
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
	refreshHeld   TroubleKind = "held"
	heldAgain     TroubleKind = "held_again" // only of shortfalls
	copyDamaged   TroubleKind = "damaged"
	backupChanged TroubleKind = "changed"
)

var troubleTexts = map[TroubleKind]string{noSpace: ": a target has no space", jobFailed: ": a job has failed", jobBlocked: ": a job cannot start",
	refreshHeld: ": a large change waits for approval", copyDamaged: ": a copy is missing or corrupt", backupChanged: ": a backup was changed or is corrupt",
	nameCollision: ": two folders have the same name", wrongPath: ": a path or root in its rule is wrong"}

// Suffix ends the title of an alert. It names nothing private.
func (k TroubleKind) Suffix() string { return troubleTexts[k] }

// HasOwnAlert reports a kind that is notified under another condition.
func (k TroubleKind) HasOwnAlert() bool { return k.IsHold() || k == copyDamaged }

// IsHold reports the kind of a large change that waits for approval.
func (k TroubleKind) IsHold() bool { return k == refreshHeld || k == heldAgain }

// IsLaterHold reports a large change that has followed one which is still held.
func (k TroubleKind) IsLaterHold() bool { return k == heldAgain }

// IsNoSpace reports the kind of a target that is full.
func (k TroubleKind) IsNoSpace() bool { return k == noSpace }

// kindOf is for an unmet decision. It also returns the failed item that explains it, if one does.
func (pl *planner) kindOf(d *Decision) (TroubleKind, *attempt) {
	a := pl.lastTrouble(d.Key)
	switch {
	case d.kind != otherTrouble || d.backup != "":
		return d.kind, nil
	case a != nil && a.state == batch.Failed:
		return jobFailed, a
	case a != nil:
		return jobBlocked, a
	case d.corrupt, slices.ContainsFunc(pl.absent[d.Key], func(x copies.Absence) bool { return x.Alerted || x.Checking }):
		return copyDamaged, nil
	}
	return otherTrouble, nil
}

// Shortfall is content, by name, that a policy has found unmet. A problem of the whole policy has no name.
type Shortfall struct {
	Name    string
	Verdict Verdict // Unmet, Met, or Waiting for all in between, such as a retry
	Kind    TroubleKind
	Why     string
	Since   time.Time // when it became unmet, or met again
	// IsBackup: its name is that of the two ends of a backup, or of the source of a large change.
	IsBackup bool

	// These are of the item that has failed or cannot start, and zero without one. TargetNo is also that of a target without space.
	SourceNo, TargetNo int64
	Job                uuid.UUID
	jobNo              int64
}

// metKept is how long a Shortfall that is met again stays, as the evidence for its all-clear.
const metKept = day

// Shortfalls reads those of all policies, by policy number and name.
func (s *Service) Shortfalls(ctx context.Context) (map[int64]map[string]Shortfall, error) {
	return store.Get(ctx, s.o.Store, selectShortfalls)
}

func (pl *planner) shortfallOf(d *Decision) Shortfall {
	kind, a := pl.kindOf(d)
	x := Shortfall{Name: d.subject(), Verdict: Unmet, Kind: kind, Why: archive.Clip(d.Why, 2048), Since: pl.now, TargetNo: d.targetNo,
		IsBackup: d.backup != ""}
	if a != nil {
		x.SourceNo, x.TargetNo, x.jobNo = a.sourceNo, a.targetNo, a.jobNo
	}
	return x
}

// subject names its shortfall. A large change has one for all destinations.
func (d *Decision) subject() string {
	if d.Held != nil {
		return d.Name
	}
	return cmp.Or(d.backup, d.Name)
}

// shortfallChanges returns the shortfalls to store, and the names of those to delete.
func (pl *planner) shortfallChanges(plan Plan, unmet []Decision) (changed []Shortfall, gone []string) {
	stored, current := pl.shortfalls[pl.p.No], map[string]Shortfall{}
	for i := range slices.Backward(unmet) { // the first of a name stands for all
		x := pl.shortfallOf(&unmet[i])
		for n, name := range append([]string{x.Name}, unmet[i].laterSubjects()...) {
			if x.Name, x.Since = name, pl.now; n > 0 {
				x.Kind = heldAgain
			}
			if was, known := stored[x.Name]; known && was.Verdict != Met {
				x.Since = was.Since
			}
			current[x.Name] = x
		}
	}
	isMet := map[string]bool{"": true}
	for i := range plan.Decisions {
		d := &plan.Decisions[i]
		name := cmp.Or(d.backup, d.Name)
		others, seen := isMet[name]
		isMet[name] = d.Verdict == Met && (others || !seen)
		if d.backup != "" { // a large change is over once no destination reports it
			for held, x := range stored {
				if held == d.Name || x.Kind == heldAgain && strings.HasPrefix(held, d.Name+" ") {
					isMet[held] = true
				}
			}
		}
	}
	for name, x := range stored {
		_, isUnmet := current[name]
		met, planned := isMet[name]
		switch {
		case isUnmet:
			continue
		case !planned, x.Verdict == Met && pl.now.Sub(x.Since).Abs() >= metKept:
			gone = append(gone, name)
			continue
		case x.Verdict == Met:
		case met:
			x.Verdict, x.Since = Met, pl.now
		default:
			x.Verdict = Waiting
		}
		current[name] = x
	}
	for name, x := range current {
		was := stored[name]
		x.Job = was.Job // it follows from jobNo
		if x != was {
			changed = append(changed, x)
		}
	}
	return changed, gone
}

// summary is valid UTF-8, so that it equals what was stored of it.
func (d *Decision) summary() string {
	if d.Name == "" {
		return d.Why
	}
	return strings.ToValidUTF8(archive.Clip(d.subject()+": "+d.Why, 2048), "?")
}

// recordUnmet stores what is unmet in a plan.
func (s *Service) recordUnmet(ctx context.Context, w *world, p *Policy, plan Plan) error {
	switch {
	case w.machine(p.Rule.Source).No != 0:
	case len(plan.Decisions) == 0 || plan.Decisions[0].Verdict != Unmet:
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
	changed, gone := w.planner(p).shortfallChanges(plan, unmet)
	if len(unmet) == p.Unmet && why == p.UnmetWhy && len(changed)+len(gone) == 0 {
		return nil
	}
	return s.write(ctx, p, func(tx *store.Tx, p *Policy) error {
		p.Unmet, p.UnmetWhy = len(unmet), why
		if p.Unmet == 0 {
			p.UnmetSince = time.Time{}
		} else if p.UnmetSince.IsZero() {
			p.UnmetSince = w.now
		}
		if err := updateShortfalls(tx, p.No, changed, gone); err != nil {
			return err
		}
		return putPolicy(tx, p)
	})
}
