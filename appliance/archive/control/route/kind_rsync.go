package route

import (
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/fault"
)

// validLogin checks the ssh login of a new route, by the names that an operator knows.
func validLogin(n New) error {
	if n.Rsync == nil {
		return nil
	}
	if n.Kind == pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY {
		return fault.Field("ssh", "a route of kind shared_directory does not use ssh")
	}
	if err := valid.AsError(valid.RsyncLogin(n.Rsync)); err != nil {
		return fault.Field("ssh."+strings.TrimSuffix(err.Field, "_ref"), "%s", err.Rule)
	}
	return nil
}

// rsyncEndpoints have the login at the source's end: the target pulls.
func rsyncEndpoints(n New, sourceRoot, targetRoot string) (*pb.RouteEndpoint, *pb.RouteEndpoint, error) {
	switch {
	case n.Rsync == nil:
		return nil, nil, fault.Field("ssh", "is required for a route of kind rsync_ssh: where the target logs in at the source")
	case n.SharedMarker != "":
		return nil, nil, fault.Field("shared_marker", "a route of kind rsync_ssh uses no shared directory")
	}
	return &pb.RouteEndpoint{RootId: sourceRoot, Endpoint: &pb.RouteEndpoint_Rsync{Rsync: n.Rsync}},
		&pb.RouteEndpoint{RootId: targetRoot, Endpoint: &pb.RouteEndpoint_Rsync{Rsync: &pb.RsyncEndpoint{}}}, nil
}
