package policy

import (
	"context"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/human"
)

// undo is a path whose change is held, and a time before that change; zero: nothing is held.
type undo struct {
	path   string
	before time.Time
}

// undoOf restores what is held as it was before the change. It needs a time, because added files such as encrypted ones are
// copied in spite of a hold, and even before it.
func (s *Service) undoOf(ctx context.Context, j *backupJudge) (undo, error) {
	held := j.decisions(func(d *Decision) bool { return d.Verdict == Unmet && len(d.Held) > 0 && !j.isForOldCopy(d.Held[0]) })
	if len(held) == 0 || j.lacksMostOfBackup() {
		return undo{}, nil
	}
	var holds []*HeldRefresh
	for _, d := range held {
		holds = append(holds, d.Held...)
	}
	before, err := s.heldSince(ctx, j.source.No, holds)
	if err != nil {
		return undo{}, err
	}
	if before.Before(j.p.CreatedAt) { // there was no backup yet
		return undo{}, nil
	}
	what := j.p.Rule.Backup.From.String()
	if len(held) == 1 && held[0].Held[0].Root == "" {
		what = path.Join(what, held[0].Name)
	}
	return undo{what, before}, nil
}

// isForOldCopy reports the hold of a copy that was there before the backup. That copy is older than the directory, and undoes no change.
func (j *backupJudge) isForOldCopy(h *HeldRefresh) bool {
	return slices.ContainsFunc(j.folders.all, func(r *copies.Comparison) bool {
		isOld := !r.Adopted || r.Leftovers.Count+r.Conflicts.Count > 0
		return isOld && r.Made() && !r.Renamed && r.PolicyNo == j.p.No && r.ResourceID == h.resourceID
	})
}

// command is the same for all destinations, although each has held the change at a time of its own.
func (u undo) command(all []undo) string {
	if u.path == "" {
		return ""
	}
	for _, other := range all {
		if other.path == u.path {
			u.before = batch.Earlier(u.before, other.before)
		}
	}
	return "signalbox versions restore " + human.ShellWord(u.path) + " --as-of " + AsOf(u.before) + " --delete"
}
