package route

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/hours"
	"signalbox/store"
)

// Bounds of a route's bandwidth, in bytes per second. Below the least a transfer would count as stalled.
const (
	leastBandwidth = 16 << 10
	mostBandwidth  = 1 << 50
)

func validLimits(o *pb.RouteOptions) error {
	if b := o.GetBandwidthBytesPerSecond(); b != 0 && (b < leastBandwidth || b > mostBandwidth) {
		return fault.Field("bandwidth", "must be 0 for no limit, or 16 KiB to 1 PiB a second; got %d bytes", b)
	}
	if _, err := hours.Parse(o.GetSchedule()); err != nil {
		return fault.Field("hours", "%s", err)
	}
	return nil
}

// Change is what an operator changes of a route; nil leaves a setting as it is.
type Change struct {
	Bandwidth *uint64 // bytes per second; 0: no limit
	Hours     *string // empty: always
}

// Set changes the limits of a route. Its daemons are told by a new probe, and running transfers follow. Invalid names the field;
// Conflict: the route is removed or broken, or its target keeps no limits.
func (r *Routes) Set(ctx context.Context, id uuid.UUID, c Change) error {
	return r.store.Update(ctx, "set route", func(tx *store.Tx) error {
		row, err := find(tx, id)
		if err != nil {
			return err
		}
		if row.Broken || !row.RemovedAt.IsZero() {
			return fault.New(fault.Conflict, "route %s is broken or removed; create it again", row.Name)
		}
		o := cmp.Or(row.Message.GetOptions(), &pb.RouteOptions{})
		if c.Bandwidth != nil {
			o.BandwidthBytesPerSecond = *c.Bandwidth
		}
		if c.Hours != nil {
			o.Schedule = *c.Hours
		}
		if err := validLimits(o); err != nil {
			return err
		}
		if err := audit.RecordAct(ctx, tx, id.String()); err != nil {
			return err
		}
		row.Message.Options = o
		if err := updateRoute(tx, &row); err != nil {
			return err
		}
		return r.settle(tx, row.No)
	})
}

// Carries returns when the route carries, and what its target says while it finds no way, within the caller's transaction.
func (r *Routes) Carries(tx store.Reader, routeNo int64) (h hours.Hours, noWay string, err error) {
	row, ok, err := routeByNo(tx, routeNo)
	if err != nil || !ok {
		return h, "", err
	}
	v, err := view(tx, row)
	if len(v.Ways()) > 0 && archive.WayInUse(v.targetProbe()) == pb.RouteWay_ROUTE_WAY_UNSPECIFIED {
		noWay = cmp.Or(v.TargetSide.Error.GetMessage(), "no transport works")
	}
	return v.Hours(), noWay, err
}

// Hours are the route's. Without a time zone of their own they count in the target's, which keeps them.
func (v *View) Hours() hours.Hours {
	h, _ := hours.Parse(v.Message.GetOptions().GetSchedule()) // checked before it was stored
	if zone, ok := archive.Zone(v.targetProbe().GetUtcOffset()); ok {
		return h.In(zone)
	}
	return h
}

// revise writes into the route what its daemons have told of themselves, and starts a new probe when the source was asked about
// another version of the route. A source that cannot be asked now is asked by a later call. It returns the facts as they are then.
func (r *Routes) revise(tx *store.Tx, row *Route, f Facts) (Facts, error) {
	s := f.Source.Side
	if !archive.Revisable(row.Message) || f.Removing || f.Broken || s == nil {
		return f, nil
	}
	learnt := learn(row.Message.GetSource().GetPeer(), s)
	if learn(row.Message.GetTarget().GetPeer(), f.Target.Side) || learnt {
		if err := updateRoute(tx, row); err != nil {
			return f, err
		}
	}
	mark, err := versionMark(row.Message)
	if err != nil || strings.HasSuffix(s.Nonce, mark) || !s.Accepted || s.Quarantined || s.unasked() {
		return f, err
	}
	if err := r.probeSource(tx, row); err != nil {
		return f, err
	}
	return facts(tx, row)
}

// learn copies a side's key and addresses into its end of the route, and reports whether that changed.
func learn(end *pb.PeerEndpoint, s *Side) bool {
	if end == nil || s == nil || s.Quarantined || s.Probe.GetPublicKey() == "" ||
		end.PublicKey == s.Probe.PublicKey && slices.Equal(end.Addresses, s.Probe.Addresses) {
		return false
	}
	end.PublicKey, end.Addresses = s.Probe.PublicKey, s.Probe.Addresses
	return true
}

// newNonce is random in its first half. The second tells for which version of the route it was made, so that a side needs no
// record of that beside its nonce.
func newNonce(m *pb.Route) (string, error) {
	var b [8]byte
	rand.Read(b[:])
	mark, err := versionMark(m)
	return hex.EncodeToString(b[:]) + mark, err
}

func versionMark(m *pb.Route) (string, error) {
	b, err := archive.Stored(m)
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:8]), err
}
