package route

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// offered lists the kinds as people type them.
func offered() string {
	var names []string
	for k := range kinds {
		names = append(names, strings.ToLower(kindName(k)))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// kind is the one that the operator has chosen, or else the default.
func (n New) kind() pb.RouteKind {
	switch {
	case n.Kind != pb.RouteKind_ROUTE_KIND_UNSPECIFIED:
		return n.Kind
	case n.SharedMarker != "" && n.Rsync == nil: // who names a share means it
		return pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY
	}
	return pb.RouteKind_ROUTE_KIND_AUTOMATIC
}

// waysFor lists the ways of a new route: rsync only where a login is given.
func waysFor(n New) []pb.RouteWay {
	return slices.DeleteFunc(slices.Clone(archive.Ways(n.Kind)), func(w pb.RouteWay) bool {
		return w == pb.RouteWay_ROUTE_WAY_RSYNC_SSH && n.Rsync == nil
	})
}

// peerEndpoints are without keys and addresses, which the daemons tell in their first probes.
func peerEndpoints(n New, sourceRoot, targetRoot string) (*pb.RouteEndpoint, *pb.RouteEndpoint, error) {
	marker := ""
	switch {
	case n.Kind == pb.RouteKind_ROUTE_KIND_AUTOMATIC:
		marker = cmp.Or(n.SharedMarker, sourceRoot)
	case n.SharedMarker != "":
		return nil, nil, fault.Field("shared_marker", "a route of kind %s uses no shared directory", strings.ToLower(kindName(n.Kind)))
	case n.Rsync != nil:
		return nil, nil, fault.Field("ssh", "a route of kind %s does not use ssh", strings.ToLower(kindName(n.Kind)))
	}
	end := func(root string, rsync *pb.RsyncEndpoint) *pb.RouteEndpoint {
		return &pb.RouteEndpoint{RootId: root, Endpoint: &pb.RouteEndpoint_Peer{Peer: &pb.PeerEndpoint{SharedMarker: marker, Rsync: rsync}}}
	}
	return end(sourceRoot, n.Rsync), end(targetRoot, nil), nil
}

// waysCross is sharedCross for the probe file as it came over the best way.
func waysCross(s, t *Side) string {
	if t.Nonce == s.Nonce && archive.WayInUse(t.Probe) == pb.RouteWay_ROUTE_WAY_UNSPECIFIED {
		return "the target has found no working transport to the source"
	}
	return sharedCross(s, t)
}

// findsNoWay reports whether the target is well itself and reaches the source in none of the route's ways.
func (s *Side) findsNoWay() bool {
	return s.Accepted && !s.Quarantined && s.State == pb.RouteState_ROUTE_STATE_DEGRADED && len(s.Probe.GetWays()) > 0
}

// searchAgain starts a new probe when a source is back that its target has missed: the target looks only now and then.
func (r *Routes) searchAgain(tx *store.Tx, row *Route, link archive.Link) error {
	if row.Source.Ref.No != link.Daemon.No || row.Broken || !row.RemovedAt.IsZero() {
		return nil
	}
	f, err := facts(tx, row)
	if s, t := f.Source.Side, f.Target.Side; err != nil || s == nil || t == nil || !s.Accepted || s.Quarantined || !t.findsNoWay() {
		return err
	}
	return r.probeSource(tx, row)
}

// Ways are what the target found of each way, best first; none before its probe, and for a kind without ways.
func (v *View) Ways() []*pb.WayResult { return v.targetProbe().GetWays() }

func (v *View) targetProbe() *pb.ProbeResult {
	if v.TargetSide == nil {
		return nil
	}
	return v.TargetSide.Probe
}

// Way is how a job would travel now; UNSPECIFIED while the route is not ready.
func (v *View) Way() pb.RouteWay {
	if ways := archive.WaysOf(v.Message); v.Verdict.Ready && len(ways) == 1 {
		return ways[0]
	} else if v.Verdict.Ready {
		return archive.WayInUse(v.targetProbe())
	}
	return pb.RouteWay_ROUTE_WAY_UNSPECIFIED
}

// FallenBack says which better way is lost, and why; "" when the route is not ready or uses the best way that it has had.
func (v *View) FallenBack() string {
	lost := archive.LostWay(v.targetProbe())
	if lost == nil || !v.Verdict.Ready {
		return ""
	}
	return fmt.Sprintf("from %q to %q: %s", archive.WayText(lost.GetWay()), archive.WayText(v.Way()), lost.GetReason())
}

// WayOf is View.Way within the caller's transaction.
func WayOf(tx store.Reader, row Route) (pb.RouteWay, error) {
	v, err := view(tx, row)
	return v.Way(), err
}
