package policy

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/store"
)

// expiry is the order to remove the old versions of one copy.
type expiry struct {
	copy  *copies.Copy
	order *pb.ExpireVersions
}

// ExpireVersions has the daemons remove the versions that no policy keeps any more, once a day for each copy. It returns how many
// orders it has sent.
func (s *Service) ExpireVersions(ctx context.Context) (int, error) {
	var policies []*Policy
	if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
		policies, err = selectPolicies(tx)
		return err
	}); err != nil || !slices.ContainsFunc(policies, (*Policy).expires) {
		return 0, err
	}
	w, err := s.load(ctx, anyWorld)
	if err != nil {
		return 0, err
	}
	due := slices.DeleteFunc(w.expiries(), func(e expiry) bool { return w.now.Sub(s.expired[spotOf(e.copy)]) < day })
	if due, err = s.spareEvicted(ctx, due); err != nil {
		return 0, err
	}
	for some := range slices.Chunk(due, slice) {
		if err := s.o.Store.Update(ctx, "expire versions", func(tx *store.Tx) error {
			for _, e := range some {
				if err := s.o.Copies.ExpireVersions(tx, archive.DaemonRef{No: e.copy.DaemonNo, ID: e.copy.DaemonID}, e.order); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			return 0, err
		}
		for _, e := range some {
			s.expired[spotOf(e.copy)] = w.now
		}
	}
	return len(due), nil
}

// spareEvicted narrows the orders so that no version of an evicted file expires. It leaves out those for which that is not known.
func (s *Service) spareEvicted(ctx context.Context, due []expiry) (safe []expiry, err error) {
	for _, e := range due {
		from, known, err := s.o.Copies.KeepVersionsFrom(ctx, e.copy, e.order.GetReplacedBefore().AsTime())
		if err != nil {
			return nil, err
		}
		if !known {
			continue
		}
		e.order.ReplacedBefore = notAfter(e.order.ReplacedBefore, from)
		e.order.DeletedBefore = notAfter(e.order.DeletedBefore, from)
		safe = append(safe, e)
	}
	return safe, nil
}

// notAfter leaves a limit that is unset, and any limit if latest is zero.
func notAfter(limit *timestamppb.Timestamp, latest time.Time) *timestamppb.Timestamp {
	if limit == nil || latest.IsZero() || limit.AsTime().Before(latest) {
		return limit
	}
	return timestamppb.New(copies.Before(latest))
}

func (p *Policy) expires() bool { return p.Enabled && p.Rule.KeepVersions > 0 }

// expiries leaves out every folder about which there is any doubt.
func (w *world) expiries() (list []expiry) {
	contested := w.contested()
	for _, own := range w.contents {
		covering := slices.DeleteFunc(slices.Clone(w.policies), func(p *Policy) bool { return !p.Rule.Refresh || p.source(own) == nil })
		if _, busy := w.jobOn(own); busy || len(w.transfers.ofTree(own)) > 0 || isTorrent(own) || len(covering) == 0 {
			continue
		}
		var versions, deleted time.Duration
		for i, p := range covering { // the longest time of any policy counts
			of := sourceResource{p.No, p.source(own).ResourceID}
			if !p.expires() || len(w.refreshHolds[of]) > 0 || w.heldWith[of] != nil {
				versions = 0
				break
			}
			versions = max(versions, p.Rule.KeepVersions)
			if i == 0 || deleted > 0 && (p.Rule.KeepDeleted == 0 || p.Rule.KeepDeleted > deleted) {
				deleted = p.Rule.KeepDeleted
			}
		}
		p := covering[0]
		for _, x := range w.scope(p, own).Copies {
			verified := x.Sound() && !x.Claimed && x.SinceRead == "" && w.now.Sub(x.ReadAt) <= copies.DefaultMaxAge
			adopted := slices.ContainsFunc(w.folders.byCopy[spotOf(x)], func(r *copies.Comparison) bool { return r.PolicyNo == p.No })
			if versions == 0 || !verified || !adopted || contested[x.Location()] || !x.Online || !w.can(x.DaemonNo, archive.CapVersions) {
				continue
			}
			order := &pb.ExpireVersions{ResourceId: x.ResourceID, TreeFingerprint: x.Summary.GetResource().GetIdentity().GetTreeFingerprint(),
				ReplacedBefore: timestamppb.New(w.now.Add(-versions))}
			if deleted > 0 {
				order.DeletedBefore = timestamppb.New(w.now.Add(-deleted))
			}
			list = append(list, expiry{x, order})
		}
	}
	return list
}
