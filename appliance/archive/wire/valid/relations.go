package valid

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

const pathUnsafe = pb.ErrorCode_ERROR_CODE_PATH_UNSAFE

// relations checks that the fields of a message fit each other. Each is valid by itself, and the required ones are there.
func (c *checker) relations(m proto.Message) {
	switch m := m.(type) {
	case *pb.Envelope:
		if r := m.GetRegisterRequest(); r != nil {
			c.must(r.ProtocolVersion.Minor == m.Version.Minor, "register_request.protocol_version", "must be the version of the envelope")
			c.must(r.ClientId == m.ClientId, "register_request.client_id", "must be the client of the envelope")
		}
	case *pb.ProtocolVersion:
		if m.Major != archive.Major {
			c.fail("major", &Error{Code: pb.ErrorCode_ERROR_CODE_VERSION_MISMATCH, Rule: "must be 2"})
		}
	case *pb.RegisterRequest:
		distinct(c, "capabilities", "", m.Capabilities, func(name string) string { return name })
		distinct(c, "active_jobs", ".job_id", m.ActiveJobs, (*pb.JobCursor).GetJobId)
	case *pb.ErrorDetail:
		c.detail(m)
	case *pb.ResourceIdentity:
		c.must(m.InfohashV1+m.InfohashV2+m.TreeFingerprint != "", "infohash_v1", "or infohash_v2 or tree_fingerprint is required")
	case *pb.ByteCounters:
		c.must(m.Known || m.LogicalTotal|m.LogicalDone|m.AllocatedTotal|m.AllocatedDone == 0, "known", "must be true if a counter is not 0")
		c.must(m.LogicalDone <= m.LogicalTotal, "logical_done", "must be at most logical_total")
	case *pb.IndexRange:
		c.must(m.First <= m.Last, "last", "must be at least first")
	case *pb.IndexSet:
		ordered(c, "ranges", "", m.Ranges, func(a, b *pb.IndexRange) bool { return a.Last < b.First })
	case *pb.ShareLimit:
		c.must(!m.Unlimited || m.Value == 0, "value", "must be 0 with unlimited")
	case *pb.Route:
		c.route(m)
	case *pb.RouteOptions:
		c.must(!m.InPlaceWrites, "in_place_writes", "must be false in this version")
	case *pb.CreateRoute:
		c.must(m.ExpectedSequence == 0, "expected_sequence", "must be 0 for a creation")
	case *pb.RouteUpdate:
		c.must(m.Probe != nil || m.State != pb.RouteState_ROUTE_STATE_READY, "probe", "is required for READY")
		c.must(m.Error != nil || m.State != pb.RouteState_ROUTE_STATE_DEGRADED && m.State != pb.RouteState_ROUTE_STATE_FAILED,
			"error", "is required for DEGRADED and FAILED")
	case *pb.CopyReport:
		c.must(m.DoneBytes <= m.TotalBytes, "done_bytes", "must be at most total_bytes")
		c.must(uint64(len(m.Findings)) <= uint64(m.RottenCount)+uint64(m.EditedCount), "findings", "must be no more than are counted")
	case *pb.ScrubCopies:
		c.must(len(m.ResourceIds) == 1 || m.AcceptCount == 0, "resource_ids", "must have one element with accept_count")
	case *pb.ScrubPart:
		c.must(m.To == 0 || m.To > m.From, "to", "must be 0, or above from")
	case *pb.RestoreFiles:
		c.must(m.Origin != nil || m.Step == pb.RestoreStep_RESTORE_STEP_UNDO, "origin", "is required")
	case *pb.MigrateRoot:
		c.must(len(m.Facts) <= archive.MaxFactsPart, "facts", "is longer than one part may be")
	default:
		c.jobRelations(m)
		c.inventoryRelations(m)
		c.manifestRelations(m)
	}
}

// ordered checks each element against the one before it. key names what is compared, as a path from the element.
func ordered[T any](c *checker, field, key string, list []T, precedes func(a, b T) bool) {
	for i := 1; i < len(list); i++ {
		if !precedes(list[i-1], list[i]) {
			c.must(false, element(field, i)+key, "must come after the one before")
			return
		}
	}
}

// distinct checks that no two elements have one value under the key.
func distinct[T any, K comparable](c *checker, field, key string, list []T, value func(T) K) {
	seen := make(map[K]bool, len(list))
	for i, e := range list {
		if seen[value(e)] {
			c.must(false, element(field, i)+key, "must not be in the list twice")
			return
		}
		seen[value(e)] = true
	}
}

// all checks a rule for the value of each element under the key.
func all[T any](c *checker, field, key string, list []T, rule string, holds func(T) bool) {
	if i := slices.IndexFunc(list, func(e T) bool { return !holds(e) }); i >= 0 {
		c.must(false, element(field, i)+key, rule)
	}
}

func (c *checker) detail(m *pb.ErrorDetail) {
	c.must(m.Retryable == archive.Retryable(m.Code), "retryable", "must be that of the code")
	c.must(len(m.Details) <= MaxErrorDetails, "details", "must have at most 32 entries")
	for k, v := range m.Details {
		c.must(detailKey.MatchString(k), "details", "must have keys of 1 to 40 characters of a-z, 0-9 and _")
		c.must(len(v) <= MaxDetailValue, "details", "must have values of at most 1024 bytes")
	}
	c.must(m.RetryAfter == nil || m.Retryable, "retry_after", "must be set only if retryable")
}

func (c *checker) route(m *pb.Route) {
	ways := archive.Ways(m.Kind)
	c.must(endpointFits(m.Source, m.Kind), "source.endpoint", "must be that of the route's kind")
	c.must(endpointFits(m.Target, m.Kind), "target.endpoint", "must be that of the route's kind")
	c.must(len(m.Ways) > 0 == (ways != nil), "ways", "are required for DIRECT, RELAYED and AUTOMATIC, and for no other kind")
	all(c, "ways", "", m.Ways, "must be a way of the route's kind", func(w pb.RouteWay) bool { return slices.Contains(ways, w) })
	distinct(c, "ways", "", m.Ways, pb.RouteWay.Number)
}

func endpointFits(m *pb.RouteEndpoint, kind pb.RouteKind) bool {
	switch m.Endpoint.(type) {
	case *pb.RouteEndpoint_Shared:
		return kind == pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY
	case *pb.RouteEndpoint_Rsync:
		return kind == pb.RouteKind_ROUTE_KIND_RSYNC_SSH
	case *pb.RouteEndpoint_Syncthing:
		return kind == pb.RouteKind_ROUTE_KIND_SYNCTHING
	}
	return archive.Ways(kind) != nil
}
