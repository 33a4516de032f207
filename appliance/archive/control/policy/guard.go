package policy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/term"
	"signalbox/store"
)

// Prepare implements batch.Warden: before a source is given up, every daemon that is thought to have a copy is asked for it.
func (s *Service) Prepare(ctx context.Context, it *batch.Item) error {
	if it.Request.Operation != evict {
		return nil
	}
	return s.askCopies(ctx, it.Content, it.SourceNo)
}

// askCopies brings the inventory of one piece of content up to date.
func (s *Service) askCopies(ctx context.Context, key string, sourceNo int64) error {
	var c *copies.Content
	if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) { c, err = copies.ByKey(tx, key, tx.Now(), 0); return err }); err != nil || c == nil {
		return err
	}
	all := slices.Clone(c.Copies)
	for _, r := range c.Relations {
		if r.Holds() && !slices.Contains(all, r.Copy) {
			all = append(all, r.Copy)
		}
	}
	for _, x := range all {
		if !x.Online {
			continue // and does not count
		}
		if err := s.askCopy(ctx, x, x.DaemonNo != sourceNo); err != nil {
			return fault.New(fault.Unavailable, "daemon %s could not report on its copy: %s", x.Daemon, fault.Message(err))
		}
	}
	if len(all) > len(c.Copies) {
		return s.o.Copies.Compare(ctx)
	}
	return nil
}

// askCopy asks as a preflight does, so that content which is still to be read is not taken for gone. A list of torrents repeats
// what their client says, also of files that were deleted: only the question for a tree has the daemon look at the disk.
func (s *Service) askCopy(ctx context.Context, x *copies.Copy, stays bool) error {
	const purpose = pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT
	// One that was never read back does not count whatever it has, and may have no tree at all.
	if id := x.Summary.GetResource().GetIdentity(); stays && !x.ReadAt.IsZero() && id.GetInfohashV1()+id.GetInfohashV2() != "" {
		var failed *inventory.QueryError
		err := s.askFor(ctx, x.DaemonID, inventory.TreeQuery(x.ResourceID), purpose)
		if err != nil && (!errors.As(err, &failed) || failed.Detail.GetCode() != pb.ErrorCode_ERROR_CODE_NOT_FOUND) {
			return err
		}
	}
	return s.askFor(ctx, x.DaemonID, inventory.ResourcesQuery(x.ResourceID), purpose)
}

// MayPurge says why the trash of an eviction must stay; nil if it may go. A policy's reason comes first, because a copy that it
// misses on the same machine also looks like the torrent of another client.
func (s *Service) MayPurge(ctx context.Context, jobNo int64) (*pb.ErrorDetail, error) {
	if d, err := s.keptForPolicy(ctx, jobNo); d != nil || err != nil {
		return d, err
	}
	return s.keptForOtherClient(ctx, jobNo)
}

// keptForOtherClient has any purge wait while a torrent of another client lacks the files, or may need them and cannot be asked.
func (s *Service) keptForOtherClient(ctx context.Context, jobNo int64) (*pb.ErrorDetail, error) {
	switch user, err := s.o.Copies.NeedsTrash(ctx, jobNo); {
	case err != nil:
		return nil, err
	case user != nil && user.Unasked:
		return purgeWaits(fmt.Sprintf("torrent %q of daemon %s may need the files, and its client cannot be asked; start that daemon and its client",
			user.Name, user.Daemon)), nil
	case user != nil:
		return purgeWaits(fmt.Sprintf("torrent %q of daemon %s has lost its files since this eviction; restore them %s, or remove that torrent "+
			"and dismiss its alert (signalbox copies dismiss)", user.Name, user.Daemon, term.Restore)), nil
	}
	return nil, nil
}

// keptForPolicy has the purge of a policy's eviction wait while a policy that goes on keeping the content is no longer met: days have
// passed since the source was given up, and the trash holds the copy that would make up for a lost one.
func (s *Service) keptForPolicy(ctx context.Context, jobNo int64) (*pb.ErrorDetail, error) {
	var e eviction
	if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) { e, err = selectEviction(tx, jobNo); return err }); err != nil || e.key == "" {
		return nil, err
	}
	why, err := s.whyKept(ctx, e)
	if err == nil && why != "" && isFolderKey(e.key) { // a copy may have got more files, and not been compared since
		if _, err = s.loadCompared(ctx, anyWorld); err == nil {
			why, err = s.whyKept(ctx, e)
		}
	}
	if err != nil || why == "" {
		return nil, err
	}
	return purgeWaits(why), nil
}

func purgeWaits(why string) *pb.ErrorDetail {
	return &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_UNAVAILABLE, Retryable: true, Message: archive.Clip(why, 1024)}
}

// whyKept says why the trash of an eviction must stay; "" if it may go.
func (s *Service) whyKept(ctx context.Context, e eviction) (why string, err error) {
	err = s.askCopies(ctx, e.key, e.sourceNo)
	if fault.Is(err, fault.Unavailable) {
		why, err = fault.Message(err), ctx.Err()
	} else if err == nil {
		err = s.view(ctx, func(tx store.Reader, w *world) error {
			c, err := copies.ByKey(tx, e.key, tx.Now(), 0)
			why = w.lacking(c, e)
			return err
		})
	}
	return why, err
}

// eviction is what a policy has given up, with the policies that go on keeping it.
type eviction struct {
	key      string
	sourceNo int64
	policies []int64
}

// lacking says which of the policies is not met by the copies that stay; "" if all are. c is nil when nobody lists the content.
func (w *world) lacking(c *copies.Content, e eviction) string {
	if c == nil {
		c = &copies.Content{}
	}
	counts := func(x *copies.Copy) bool {
		return x != nil && x.DaemonNo != e.sourceNo && x.Sound() && !c.Partial && x.Online && !x.ReadAt.IsZero() && x.SinceRead == ""
	}
	for _, q := range w.policies {
		if !slices.Contains(e.policies, q.No) {
			continue
		}
		c := c.Under(q.No)
		for _, p := range q.Rule.On {
			if m := w.machine(p.Daemon); !counts(c.At(m.No)) {
				return fmt.Sprintf("policy %s requires a copy at %s, and none there is intact, verified and online", q.Name, m.Name)
			}
		}
		if n := c.IndependentAmong(counts); n < q.Rule.Copies {
			return fmt.Sprintf("policy %s keeps %s, and %d would stay intact, verified and online", q.Name, copiesText(q.Rule.Copies), n)
		}
		if !c.Apart(q.Rule.Copies, counts) {
			return fmt.Sprintf("policy %s keeps %s, and %s", q.Name, copiesText(q.Rule.Copies), c.Doubt(q.Rule.Copies, counts))
		}
	}
	return ""
}
