package archive

import (
	"cmp"
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
)

var ways = map[pb.RouteKind][]pb.RouteWay{
	pb.RouteKind_ROUTE_KIND_DIRECT:  {pb.RouteWay_ROUTE_WAY_TARGET_DIALS, pb.RouteWay_ROUTE_WAY_SOURCE_DIALS},
	pb.RouteKind_ROUTE_KIND_RELAYED: {pb.RouteWay_ROUTE_WAY_RELAYED},
	pb.RouteKind_ROUTE_KIND_AUTOMATIC: {pb.RouteWay_ROUTE_WAY_SHARED_DIRECTORY, pb.RouteWay_ROUTE_WAY_TARGET_DIALS,
		pb.RouteWay_ROUTE_WAY_SOURCE_DIALS, pb.RouteWay_ROUTE_WAY_RSYNC_SSH, pb.RouteWay_ROUTE_WAY_RELAYED},
}

// Ways returns the ways that a route of the kind may have, best first (archive 6.7); nil for a kind without ways. The caller
// must not change them.
func Ways(kind pb.RouteKind) []pb.RouteWay { return ways[kind] }

// WaysOf returns the ways of a route, best first. A kind without a list of ways is its own only way.
func WaysOf(r *pb.Route) []pb.RouteWay {
	switch r.GetKind() {
	case pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY:
		return []pb.RouteWay{pb.RouteWay_ROUTE_WAY_SHARED_DIRECTORY}
	case pb.RouteKind_ROUTE_KIND_RSYNC_SSH:
		return []pb.RouteWay{pb.RouteWay_ROUTE_WAY_RSYNC_SSH}
	}
	return r.GetWays()
}

// SharedMarker returns the name under which the target knows the source's outbox.
func SharedMarker(r *pb.Route) string {
	return cmp.Or(r.GetTarget().GetShared().GetSharedMarker(), r.GetTarget().GetPeer().GetSharedMarker())
}

// RsyncLogin returns where the target reaches the source by ssh; nil for a route without that way.
func RsyncLogin(r *pb.Route) *pb.RsyncEndpoint {
	return cmp.Or(r.GetSource().GetRsync(), r.GetSource().GetPeer().GetRsync())
}

// Revisable reports whether control changes the route by itself or for a person, while its daemons may be reporting on it
// (archive 6.7).
func Revisable(r *pb.Route) bool { return len(r.GetWays()) > 0 || r.GetOptions() != nil }

// LostWay returns the best way that has worked and fails now while a worse one works; nil when the route has not fallen back.
func LostWay(p *pb.ProbeResult) *pb.WayResult {
	var lost *pb.WayResult
	for _, w := range p.GetWays() {
		if w.GetWorks() {
			return lost
		}
		if lost == nil && w.GetWorked() {
			lost = w
		}
	}
	return nil
}

// WayInUse returns the best way that the target's probe found working, UNSPECIFIED when there is none.
func WayInUse(p *pb.ProbeResult) pb.RouteWay {
	for _, w := range p.GetWays() {
		if w.GetWorks() {
			return w.GetWay()
		}
	}
	return pb.RouteWay_ROUTE_WAY_UNSPECIFIED
}

const offsetLayout = "-07:00"

// Offset is the utc_offset of a probe that is made at the time.
func Offset(t time.Time) string { return t.Local().Format(offsetLayout) }

// Zone reads the utc_offset of a probe.
func Zone(offset string) (*time.Location, bool) {
	t, err := time.ParseInLocation(offsetLayout, offset, time.UTC)
	_, seconds := t.Zone()
	return time.FixedZone("UTC"+offset, seconds), err == nil
}

var wayTexts = map[pb.RouteWay]string{
	pb.RouteWay_ROUTE_WAY_SHARED_DIRECTORY: "shared directory",
	pb.RouteWay_ROUTE_WAY_TARGET_DIALS:     "direct, target dials",
	pb.RouteWay_ROUTE_WAY_SOURCE_DIALS:     "direct, source dials",
	pb.RouteWay_ROUTE_WAY_RSYNC_SSH:        "rsync over ssh",
	pb.RouteWay_ROUTE_WAY_RELAYED:          "relayed",
}

// WayText names a way for people.
func WayText(way pb.RouteWay) string { return wayTexts[way] }

// StreamWays returns those of some ways on which the daemons talk to each other, as backups need.
func StreamWays(ways []pb.RouteWay) []pb.RouteWay {
	return slices.DeleteFunc(slices.Clone(ways), func(way pb.RouteWay) bool {
		return way == pb.RouteWay_ROUTE_WAY_SHARED_DIRECTORY || way == pb.RouteWay_ROUTE_WAY_RSYNC_SSH
	})
}
