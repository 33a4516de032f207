package scrub

import (
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// amend applies the acceptance of an order to a record (archive 11.6).
func amend(tx *store.Tx, id string, order *pb.ScrubCopies) error {
	if order.GetAcceptCount() == 0 {
		return nil
	}
	c, err := selectOrEmpty(tx, id)
	if err != nil || !c.plain() {
		return err
	}
	if err := c.accept(accessIn(tx), int(order.GetAcceptCount())); err != nil {
		return err
	}
	c.Place = nil
	return putCommitted(tx, c, false)
}

// accept records the present bytes of the corrupt files as correct, unless there are more of them than the user was shown.
func (c *record) accept(a access, shown int) error {
	corrupt := 0
	for _, f := range c.Findings {
		if archive.IsRot(f.Kind) {
			corrupt++
		}
	}
	if corrupt == 0 || corrupt > shown {
		return nil
	}
	return a.edit(c, func(f *file) {
		if f.Other != "" && c.Findings[f.Path].Kind == pb.FindingKind_FINDING_KIND_ROTTEN {
			f.SHA256, f.Other = f.Other, ""
			delete(c.Findings, f.Path)
			c.Tree, c.ReadAt = "", time.Time{} // the next scrub or job computes the new fingerprint
		}
	})
}
