package scrub

import (
	"context"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// suspect is a file that has the digest Found here, and Expected in a copy with the same size and time.
type suspect struct {
	Expected string `json:"expected"`
	Found    string `json:"found"`
}

// amend applies the suspects and the acceptance of an order to a record (archive 11.6).
func amend(tx *store.Tx, id string, order *pb.ScrubCopies) error {
	if len(order.GetSuspects()) == 0 && order.GetAcceptCount() == 0 {
		return nil
	}
	c, err := selectOrEmpty(tx, id)
	if err != nil || !c.plain() {
		return err
	}
	if c.Suspects == nil {
		c.Suspects = map[string]suspect{}
	}
	for _, f := range order.GetSuspects() {
		c.Suspects[f.GetPath()] = suspect{Expected: f.GetSha256(), Found: f.GetFoundSha256()}
	}
	if err := c.accept(accessIn(tx), int(order.GetAcceptCount())); err != nil {
		return err
	}
	c.Place = nil
	return putCommitted(tx, c, false)
}

// applySuspect records the other copy's digest. A record that was first made after the damage holds the damaged bytes as correct.
func (c *record) applySuspect(f, now *file) {
	x := c.Suspects[f.Path]
	if x.Expected != "" && x.Found == now.SHA256 && f.SHA256 == now.SHA256 && !f.Accepted {
		f.SHA256 = x.Expected
	}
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
			f.SHA256, f.Other, f.Accepted = f.Other, "", true
			delete(c.Findings, f.Path)
			c.Tree, c.ReadAt = "", time.Time{} // the next scrub or job computes the new fingerprint
		}
	})
}

// Accepted implements daemon.Scrubs.
func (s *Scrubber) Accepted(ctx context.Context, id string) (map[string]string, error) {
	digests := map[string]string{}
	return digests, s.o.Store.View(ctx, func(tx store.Reader) error {
		starts, err := selectAcceptedParts(tx, id)
		for i := 0; err == nil && i < len(starts); i++ {
			var files []file
			files, err = selectPart(tx, id, starts[i])
			for _, f := range files {
				if f.Accepted {
					digests[f.Path] = f.SHA256
				}
			}
		}
		return err
	})
}
