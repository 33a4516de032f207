package backups

import (
	"encoding/binary"
	"slices"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// HoldID names a large change as a user sees it: this backup with its newest snapshot. It is uuid.Nil if nothing waits for approval.
func (b *Backup) HoldID() uuid.UUID {
	if b.Newest.Pinned == 0 || b.Approved != 0 {
		return uuid.Nil
	}
	id := b.ID
	binary.BigEndian.PutUint32(id[12:], uint32(b.Newest.Number))
	return id
}

// decide changes the progress of the chosen backups, in the transaction that records a user's decision.
func (s *Service) decide(tx *store.Tx, change func(b *Backup, all []*Backup) error) error {
	all, err := s.Load(tx)
	for i := 0; i < len(all) && err == nil; i++ {
		err = change(all[i], all)
	}
	tx.Hint(s.changed)
	return err
}

func change(tx *store.Tx, b *Backup, fn func(*Progress)) error {
	_, err := updateProgress(tx, b.ID, func(p *Progress) error {
		fn(p)
		return nil
	})
	return err
}

// Approve accepts the large changes that a user has seen, at all destinations of their directories. It returns the IDs that name none
// of the policy's.
func (s *Service) Approve(tx *store.Tx, policyNo int64, ids []uuid.UUID) (unknown []uuid.UUID, err error) {
	unknown = slices.Clone(ids)
	err = s.decide(tx, func(b *Backup, all []*Backup) error {
		i := slices.IndexFunc(unknown, func(id uuid.UUID) bool { return [12]byte(id[:12]) == [12]byte(b.ID[:12]) })
		if i < 0 || b.policyNo != policyNo {
			return nil
		}
		seen := int64(binary.BigEndian.Uint32(unknown[i][12:]))
		if b.Newest.Pinned == 0 || seen <= b.Newest.Pinned || seen > b.Newest.Number {
			return nil
		}
		unknown = slices.Delete(unknown, i, i+1)
		for _, other := range all {
			if other.hasSourceOf(b) || other.Replicates && other.Policy.Source == b.Target && other.SourceRoot == b.TargetRoot {
				if err := change(tx, other, func(p *Progress) { p.ApprovedAt = b.No }); err != nil {
					return err
				}
			}
		}
		return change(tx, b, func(p *Progress) { p.Approved = uint64(seen) })
	})
	return unknown, err
}

// Forget ends the alerts about what a policy's backups have lost or found changed, and has them take missing mounts for removed.
func (s *Service) Forget(tx *store.Tx, policyNo int64) error {
	return s.decide(tx, func(b *Backup, _ []*Backup) error {
		if b.policyNo != policyNo {
			return nil
		}
		return change(tx, b, func(p *Progress) {
			p.AcceptMounts = p.Problems[mountMissing].Count > 0
			p.Dismissed = map[pb.BackupProblemKind]uint64{evictedLost: p.Problems[evictedLost].Count, versionLost: p.lostVersions().Count}
			p.LostHistory = Snapshot{}
			delete(p.Findings, setAside)
			delete(p.Findings, corrupt)
		})
	})
}

// Scrub has the chosen backups read from their disks now.
func (s *Service) Scrub(tx *store.Tx, chosen func(*Backup) bool) (n int, err error) {
	err = s.decide(tx, func(b *Backup, _ []*Backup) error {
		if !chosen(b) || b.VerifiedAt.IsZero() {
			return nil
		}
		n++
		return change(tx, b, func(p *Progress) { p.ScrubWanted, p.Scrub = true, Pass{} })
	})
	return n, err
}
