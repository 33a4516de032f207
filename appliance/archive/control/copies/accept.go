package copies

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Acceptable reports a folder whose corrupt files may be edits. Its daemon hashes a file again only after something has touched it,
// so an unchanged fingerprint means that no program wrote the new bytes.
func (x *Copy) Acceptable() bool {
	readable := slices.ContainsFunc(x.Report.GetFindings(), func(f *pb.FileFinding) bool { return f.GetKind() == pb.FindingKind_FINDING_KIND_ROTTEN })
	return readable && plain(x.identity) && keyOfSummary(x.Summary) != KeyOf(x.identity)
}

// Accept has a daemon record the present bytes of a folder's corrupt files as correct, and returns the copy as it was. uuid.Nil
// stands for the only corrupt copy. files is how many the user has seen; 0 accepts all that are known.
func (s *Service) Accept(ctx context.Context, key string, daemon uuid.UUID, files int) (x *Copy, err error) {
	x, err = store.Get(ctx, s.store, func(tx store.Reader) (*Copy, error) { return s.toAccept(tx, key, daemon) })
	if err != nil {
		return nil, err
	}
	d := archive.DaemonRef{No: x.DaemonNo, ID: x.DaemonID}
	if !x.Acceptable() { // a scrub's report arrives before the listing that shows the new fingerprint
		if err := s.ask(ctx, d); err != nil && err != errHashing {
			return nil, fault.Wrap(fault.Unavailable, err, "daemon %s has not listed the folder again yet; try again later", x.Daemon)
		}
	}
	err = s.store.Update(ctx, "accept corrupt files", func(tx *store.Tx) (err error) {
		x, err = s.toAccept(tx, key, d.ID)
		switch {
		case err != nil:
			return err
		case files != 0 && files != x.Damaged:
			return fault.New(fault.Conflict, "must be the number of corrupt files, which is now %d; review them again", x.Damaged).At("files")
		case !x.Acceptable():
			return fault.New(fault.Conflict, "no program wrote to the corrupt files at %s, so they are damaged and not edited; repair them, "+
				"or keep them as they are by giving them a new mtime and scrubbing again", x.Daemon)
		}
		if err := s.enqueue(tx, d, &pb.ScrubCopies{ResourceIds: []string{x.ResourceID}, AcceptCount: uint32(x.Damaged)}); err != nil {
			return err
		}
		if err := s.o.OnAccept(tx, keyOfSummary(x.Summary)); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, key)
	})
	return x, err
}

func (s *Service) toAccept(tx store.Reader, key string, daemon uuid.UUID) (*Copy, error) {
	c, err := s.find(tx, key, 0)
	if err != nil {
		return nil, err
	}
	x, err := c.corruptAt(daemon)
	switch {
	case err != nil:
		return nil, err
	case x == nil:
		return nil, fault.New(fault.Conflict, "no corrupt file is known there, so there is nothing to accept")
	case !plain(c.Identity):
		return nil, fault.New(fault.Conflict, "a torrent's files must match its piece hashes, so other bytes cannot be accepted; repair them")
	case !x.Online:
		return nil, fault.New(fault.Unavailable, "daemon %s is offline", x.Daemon)
	}
	return x, nil
}
