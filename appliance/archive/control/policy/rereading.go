package policy

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

// rereading lists, by name, the folders of a policy's source that have their former fingerprint only until their daemon has read them
// again. An edit that keeps size and mtime looks like a chmod until then.
func (w *world) rereading(p *Policy) (list []*copies.Copy) {
	for _, m := range w.folders.byID {
		x := m.Copy
		isUnread := x.Summary.GetContentRevision() == "" && x.Summary.GetProblem() == ""
		if isUnread && x.DaemonID == p.Rule.Source && p.selects(x) {
			list = append(list, x)
		}
	}
	slices.SortFunc(list, func(a, b *copies.Copy) int { return cmp.Compare(a.Location().Path, b.Location().Path) })
	return list
}

func (j *backupJudge) reread() finding {
	list := j.rereading(j.p)
	if len(list) == 0 {
		return finding{}
	}
	what := named(inventory.NameOf(list[0].Summary), len(list))
	if !j.source.Online {
		return atRisk("", "%s went offline before it could check whether %s has changed", j.p.Rule.Backup.From.Machine, what)
	}
	return finding{state: BackupCopying, reason: fmt.Sprintf("checking whether %s has changed", what)}
}
