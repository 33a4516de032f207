package policy

import (
	"slices"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
)

// formerlyIgnored keeps a folder at its source if it has files that the policy's patterns left out when its owner enabled it,
// under release 0.4.0. An upgrade must not make a policy evict more. Without a comparison, nothing shows that it has none.
func (pl *planner) formerlyIgnored(c *copies.Content) (o outcome, stays bool) {
	if pl.p.Rule.GitPatterns || isTorrent(c) || !folder.MayHaveChanged(pl.p.Rule.Ignore) {
		return o, false
	}
	enable := "`signalbox policies enable " + pl.p.Name + "`"
	i := slices.IndexFunc(c.Relations, func(r *copies.Relation) bool { return r.PolicyNo == pl.p.No && r.JobNo == 0 })
	_, comparing := pl.comparing[c.Key]
	switch {
	case i < 0 && comparing:
		o = waitf("the source stays until it has been compared with its copies")
		o.retryAt = pl.now.Add(afterFailedLook)
		return o, true
	case i < 0:
		return problemf("the source is not evicted: since the upgrade, the ignore patterns may leave out fewer of its files; "+
			"%s evicts those too", enable), true
	case c.Relations[i].NoLongerIgnored.Count > 0:
		return problemf("the source is not evicted: since the upgrade, the ignore patterns no longer leave out %s; %s evicts those too",
			c.Relations[i].NoLongerIgnored.Text(c.Name), enable), true
	}
	return o, false
}
