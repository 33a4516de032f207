package daemonhost

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/transport/rsync"
)

// streamWays are the ways over a stream between daemons.
var streamWays = []pb.RouteWay{pb.RouteWay_ROUTE_WAY_TARGET_DIALS, pb.RouteWay_ROUTE_WAY_SOURCE_DIALS, pb.RouteWay_ROUTE_WAY_RELAYED}

// routeKinds are the kinds of routes that the daemon has, with what brings their probe files.
func (h *Host) routeKinds(roots []daemon.Root, shares []daemon.Share) map[pb.RouteKind]daemon.RouteKind {
	ways := map[pb.RouteWay]daemon.Way{pb.RouteWay_ROUTE_WAY_RSYNC_SSH: h.rsync}
	for _, way := range streamWays {
		ways[way] = h.streams.node.Way(way)
	}
	withWays := daemon.NewWays(roots, shares, ways, h.streams)
	kinds := map[pb.RouteKind]daemon.RouteKind{
		pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY: withWays,
		pb.RouteKind_ROUTE_KIND_DIRECT:           withWays,
		pb.RouteKind_ROUTE_KIND_RELAYED:          withWays,
		pb.RouteKind_ROUTE_KIND_AUTOMATIC:        withWays,
	}
	if rsync.Installed() == nil {
		kinds[pb.RouteKind_ROUTE_KIND_RSYNC_SSH] = withWays
	}
	return kinds
}

// carriers are what brings job directories over each way.
func (h *Host) carriers() map[pb.RouteWay]work.Carrier {
	carriers := map[pb.RouteWay]work.Carrier{pb.RouteWay_ROUTE_WAY_RSYNC_SSH: h.rsync}
	for _, way := range streamWays {
		carriers[way] = h.streams.node.Way(way)
	}
	return carriers
}
