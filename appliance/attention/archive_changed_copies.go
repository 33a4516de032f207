package attention

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

const changedKeyPrefix = "changed-"

// changedCopy is a copy that something other than a job has changed, with the enabled policy that keeps it.
type changedCopy struct {
	copies.ChangedCopy
	policy         *policy.Policy
	source, target *daemonFacts
	isReported     bool // many files have changed at its daemon, or it is the reason for a hold
}

func (x changedCopy) key() string {
	return changedKeyPrefix + x.target.ID.String() + "-" + x.CopyResourceID
}

func (v survey) allChangedCopies(ctx context.Context, f *archiveFacts) ([]changedCopy, error) {
	if f.changed != nil {
		return f.changed, nil
	}
	stored, err := v.src.Archive.Copies.ChangedCopies(ctx)
	if err != nil {
		return nil, err
	}
	// Of two policies that keep one copy, the one with the later finding stands for both.
	slices.SortStableFunc(stored, func(a, b copies.ChangedCopy) int { return b.Since.Compare(a.Since) })
	list, seen := []changedCopy{}, map[string]bool{}
	now, files := v.src.Clock.Now(), map[*daemonFacts]int{}
	for _, c := range stored {
		x := changedCopy{ChangedCopy: c, source: f.daemon(c.DaemonNo), target: f.daemon(c.CopyDaemonNo)}
		x.policy = firstOrZero(f.policies, func(p *policy.Policy) bool { return p.No == c.PolicyNo })
		if !x.policy.Enabled || x.target.No == 0 || seen[x.key()] {
			continue
		}
		seen[x.key()] = true
		if x.IsCurrent(now) {
			files[x.target] += x.Files
		}
		list = append(list, x)
	}
	for i := range list {
		x := &list[i]
		isHeld, err := v.causesHold(ctx, f, x)
		if err != nil {
			return nil, err
		}
		x.isReported = x.IsCurrent(now) && (isHeld || files[x.target] >= copies.ManyFiles)
	}
	f.changed = list
	return list, nil
}

// causesHold reports whether a change holds the copy's own refresh, or that of a copy of it.
func (v survey) causesHold(ctx context.Context, f *archiveFacts, x *changedCopy) (bool, error) {
	for _, p := range f.policies {
		if !x.CopyIsAtFault || p != x.policy && p.Rule.Source != x.target.ID {
			continue
		}
		shortfalls, err := v.shortfalls(ctx, f, p)
		if s := shortfalls[x.Name]; err != nil || s.Verdict == policy.Unmet && s.Kind.IsHold() {
			return err == nil, err
		}
	}
	return false, nil
}

// changedCopies has a case for each copy, and lists each daemon once.
func (v survey) changedCopies(ctx context.Context, f *archiveFacts) error {
	all, err := v.allChangedCopies(ctx, f)
	listed := map[*daemonFacts]bool{}
	for _, x := range all {
		if !x.isReported {
			continue
		}
		c := x.concern()
		v.addCase(condition.CopyIncomplete, c)
		if !listed[x.target] {
			c.Key, c.Name = changedKeyPrefix+x.target.ID.String(), x.target.Name
			c.Title = "copies in the archive were changed outside Signalbox"
			v.list(condition.CopyIncomplete, c)
		}
		listed[x.target] = true
	}
	return err
}

func (x changedCopy) concern() Concern {
	_, c := absenceAt(x.target, copies.AlertMissing, uuid.Nil)
	c.group, c.sharesCause, c.catchAllsOnly = c.Key, true, true // one incident with the copies that are gone there
	c.Key, c.Name, c.Since = x.key(), x.Name, x.Since
	c.causes = []notify.CaseID{{Condition: condition.CopyCorrupt.Name, Key: copyKey(x.target.ID, x.CopyResourceID)}}
	c.Detail, c.Next = x.advice(), "signalbox policies show "+human.ShellWord(x.policy.Name)
	c.headline = "the copy of " + x.Name + " at " + x.target.Name + " was changed outside Signalbox: " +
		human.Plural(x.Files, "file was", "files were") + " overwritten or removed"
	c.plural = "{n} copies at " + x.target.Name + " were changed outside Signalbox: {names}"
	return c
}

func (x changedCopy) advice() string {
	text := "Look at " + x.target.Name + ": ransomware or another program may be writing there. "
	if x.SourceChanges > 0 {
		text += "At " + x.source.Name + ", " + human.Plural(x.SourceChanges, "file has", "files have") + " changed too, so check that side as well. "
	} else {
		text += "The change did not come from " + x.source.Name + ". "
	}
	switch {
	case !x.RepairedAt.IsZero():
		return text + "Policy " + x.policy.Name + " has copied them again. " +
			"Delete any files that were added to the copy, or a restore brings them along."
	case !x.policy.Rule.Refresh:
		return text + "Do not restore from this copy. Policy " + x.policy.Name + " copies missing files again, but replaces none without --refresh."
	}
	return text + "Do not restore from this copy. If policy " + x.policy.Name + " holds the refresh that repairs it, approve that once " +
		x.target.Name + " is clean: `signalbox policies approve " + human.ShellWord(x.policy.Name) + "`."
}

// changesBehind names the changed copies that explain a shortfall: its own, or any at its source if that is a copy itself.
func changesBehind(all []changedCopy, p *policy.Policy, s policy.Shortfall) (causes []notify.CaseID) {
	for _, x := range all {
		isOwn := x.policy == p && x.Name == s.Name && x.CopyIsAtFault
		if x.isReported && (isOwn || x.target.ID == p.Rule.Source) {
			causes = append(causes, notify.CaseID{Condition: condition.CopyIncomplete.Name, Key: x.key()})
		}
	}
	return causes
}

func isChangedCopy(key string) bool { return strings.HasPrefix(key, changedKeyPrefix) }

// changedCopy waits a day for a folder that is not listed, since it may only be being hashed.
func (e archiveEnd) changedCopy(ctx context.Context) (notify.Ending, error) {
	all, err := e.v.allChangedCopies(ctx, e.facts)
	i := slices.IndexFunc(all, func(x changedCopy) bool { return x.key() == e.Key })
	if i < 0 {
		return removed("", "No enabled policy keeps it any more."), err
	}
	switch x := all[i]; {
	case !x.RepairedAt.IsZero():
		return recovered("the changed files of "+x.Name+" were copied to "+x.target.Name+" again", "The copy was compared with its source."), nil
	case !x.IsListed && hasLasted(e.Subject, overFor, e.v.src.Clock.Now()):
		return expired, nil
	}
	return notKnownYet, nil
}
