package preflight

import (
	known "signalbox/appliance/archive/control/copies"
	"signalbox/store"
)

// displaced is the claim of another folder whose copy a user's transfer writes into. A copy of which the source has most files is
// taken for that of the same folder, which was moved or is relayed. Policies avoid such transfers by themselves.
func (f *Facts) displaced() (_ known.Claim, found bool) {
	if f.OfPolicy || f.mirror == nil || f.compared == nil || len(f.claims) == 0 || f.claims[0].Source == f.mirror.Source {
		return known.Claim{}, false
	}
	return f.claims[0], 2*f.compared.present.Count() <= uint64(len(f.compared.tree.Files))
}

// settleClaims records what a user's transfer means for the other folders of its source daemon that had a copy at its destination.
func (f *Facts) settleClaims(tx *store.Tx) error {
	m := f.mirror
	if c, found := f.displaced(); found && c.Source.DaemonNo == m.Source.DaemonNo {
		return known.MarkMixed(tx, m.Copy, c.Label()+" and "+m.Source.Label(f.Source.Name))
	}
	if f.OfPolicy || f.Occupant != nil || f.TargetTree != nil {
		return nil
	}
	for _, c := range f.claims { // their copy is gone
		if c.Source == m.Source || c.Source.DaemonNo != m.Source.DaemonNo {
			continue
		}
		if err := known.DeleteClaim(tx, c); err != nil {
			return err
		}
	}
	return nil
}
