package copies

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
)

// A copy's daemon records when the copy stopped following its original, so that a restore can say so also on a new server.

// hadBegun reports a recorded time, which may be nil, that is before the time of a restore. Zero stands for now.
func hadBegun(since *timestamppb.Timestamp, at time.Time) bool {
	return since != nil && (at.IsZero() || at.After(since.AsTime()))
}

// heldWarning names the restored folders whose changes waited for approval. New files, such as a ransom note, were copied meanwhile.
func (c *catalog) heldWarning(r *Restoration, at time.Time) []string {
	var names []string
	var first time.Time
	for _, f := range r.Folders {
		since := f.From.recorded.GetHeldSince()
		if !hadBegun(since, at) {
			continue
		}
		names = append(names, c.ownersPath(f.From))
		if first.IsZero() || since.AsTime().Before(first) {
			first = since.AsTime()
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the backup has not taken a change to %s, which waited for approval; files that were added with that change "+
		"come back too, so if it was damage, as from ransomware, restore with --as-of %s", NamesOf(names), first.UTC().Format(time.RFC3339))}
}

// undatedWarning names a copy that differs from the chosen one and that no job has written, such as one by rsync. It may be the newer.
func undatedWarning(chosen *Keeper, copies []*Keeper, at time.Time) []string {
	for _, k := range copies {
		isUndated := k.recorded != nil && k.recorded.GetCopiedAt() == nil
		if at.IsZero() && isUndated && keyOfSummary(k.Summary) != keyOfSummary(chosen.Summary) {
			return []string{fmt.Sprintf("%s has another state of %s, which may be newer; --from %[1]s restores that", k.Daemon.Name, k.Path)}
		}
	}
	return nil
}

// missingWarning names the restored folders that the source had lacked already, for a reason that nobody knows.
func (c *catalog) missingWarning(r *Restoration, at time.Time) []string {
	var names []string
	for _, f := range r.Folders {
		if hadBegun(f.From.recorded.GetMissingSince(), at) {
			names = append(names, c.ownersPath(f.From))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{"restored too, although the source already lacked it at the last backup, so you may have deleted it: " + NamesOf(names)}
}
