package policy

import (
	"slices"

	"signalbox/appliance/archive/control/copies"
)

// doubted reports a first copy of files that another backup of the directory holds because they look encrypted. This backup had no
// copy to compare them with, and they were too few for uncopiedRisk, or no history has their class.
func (j *backupJudge) doubted() finding {
	for _, other := range j.whole.backups() {
		if other.No == j.p.No || !other.Enabled || other.Rule.Backup.From != j.p.Rule.Backup.From {
			continue
		}
		var names []string
		for _, c := range j.copied() {
			if j.whole.holdsAsGarbled(other, j.p.source(c)) && !j.cameByRefresh(c) {
				names = append(names, c.Name)
			}
		}
		if len(names) > 0 {
			what := named(slices.Min(names), len(names))
			return atRisk("signalbox policies approve "+other.Name,
				"its copy of %s may be encrypted; the same change waits for your approval in the backup to %s", what, other.Rule.Backup.To)
		}
	}
	return finding{}
}

func (w *world) holdsAsGarbled(p *Policy, source *copies.Copy) bool {
	if source == nil {
		return false
	}
	of := sourceResource{p.No, source.ResourceID}
	isHeld := len(w.awaitingApproval(of)) > 0 || w.heldChanges[of].isOpen()
	return isHeld && slices.ContainsFunc(w.folders.bySource[of], func(r *copies.Comparison) bool { return r.Garbled > 0 })
}

// cameByRefresh reports content that has passed this backup's guard, or that a user has approved for it.
func (j *backupJudge) cameByRefresh(c *copies.Content) bool {
	source := j.p.source(c)
	commit := j.commits.Basis(source.DaemonNo, source.Summary.GetResource(), j.target.No)
	return commit != nil && commit.IsRefresh
}
