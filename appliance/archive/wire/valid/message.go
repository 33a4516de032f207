package valid

import (
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
)

// Message checks any message of the schema. For an envelope it checks what it carries too.
func Message(m proto.Message) error {
	switch m := m.(type) {
	case *pb.Envelope:
		if err := Envelope(m); err != nil {
			return err
		}
		return Payload(m)
	case *pb.Command:
		return Command(m)
	case *pb.CommandPrecondition:
		return CommandPrecondition(m)
	case *pb.CommandAck:
		return CommandAck(m)
	case *pb.AssignJob:
		return AssignJob(m)
	case *pb.ExecuteStepCommand:
		return ExecuteStepCommand(m)
	case *pb.StageParams:
		return StageParams(m)
	case *pb.TransferParams:
		return TransferParams(m)
	case *pb.MaterializeParams:
		return MaterializeParams(m)
	case *pb.VerifyParams:
		return VerifyParams(m)
	case *pb.CommitParams:
		return CommitParams(m)
	case *pb.ReleaseParams:
		return ReleaseParams(m)
	case *pb.PurgeParams:
		return PurgeParams(m)
	case *pb.RestoreParams:
		return RestoreParams(m)
	case *pb.CancelJobCommand:
		return CancelJobCommand(m)
	case *pb.ReconcileJobCommand:
		return ReconcileJobCommand(m)
	case *pb.FileGroup:
		return run(m, (*checker).fileGroup)
	case *pb.GroupMember:
		return run(m, (*checker).groupMember)
	case *pb.SharedFiles:
		return run(m, (*checker).sharedFiles)
	case *pb.CopyReports:
		return run(m, (*checker).copyReports)
	case *pb.CopyReportsAck:
		return run(m, (*checker).copyReportsAck)
	case *pb.CopyReport:
		return run(m, (*checker).copyReport)
	case *pb.FileFinding:
		return run(m, (*checker).fileFinding)
	case *pb.Hardware:
		return run(m, (*checker).hardware)
	case *pb.Mount:
		return run(m, (*checker).mount)
	case *pb.RootDisk:
		return run(m, (*checker).rootDisk)
	case *pb.FileSearch:
		return run(m, (*checker).fileSearch)
	case *pb.Sharing:
		return run(m, (*checker).sharing)
	case *pb.FileUser:
		return run(m, (*checker).fileUser)
	case *pb.ScrubCopies:
		return run(m, (*checker).scrubCopies)
	case *pb.CloseJob:
		return CloseJob(m)
	case *pb.RequestJobSnapshot:
		return RequestJobSnapshot(m)
	case *pb.ProtocolVersion:
		return ProtocolVersion(m)
	case *pb.ResourceIdentity:
		return ResourceIdentity(m)
	case *pb.ResourceRef:
		return ResourceRef(m)
	case *pb.ByteCounters:
		return ByteCounters(m)
	case *pb.Progress:
		return Progress(m)
	case *pb.JobCursor:
		return JobCursor(m)
	case *pb.Limits:
		return Limits(m)
	case *pb.ErrorDetail:
		return ErrorDetail(m)
	case *pb.ProtocolError:
		return ProtocolError(m)
	case *pb.FileEntry:
		return FileEntry(m)
	case *pb.ContentTree:
		return ContentTree(m)
	case *pb.TorrentFacts:
		return TorrentFacts(m)
	case *pb.PartfileFacts:
		return PartfileFacts(m)
	case *pb.ResourceSummary:
		return ResourceSummary(m)
	case *pb.StorageEntry:
		return StorageEntry(m)
	case *pb.InventoryQuery:
		return InventoryQuery(m)
	case *pb.ResourceFilter:
		return ResourceFilter(m)
	case *pb.InventoryChunk:
		return InventoryChunk(m)
	case *pb.ResourceList:
		return ResourceList(m)
	case *pb.RootRequest:
		return run(m, (*checker).rootRequest)
	case *pb.Footprint:
		return run(m, (*checker).footprint)
	case *pb.Unhashed:
		return run(m, (*checker).unhashed)
	case *pb.UnhashedResource:
		return run(m, (*checker).unhashedResource)
	case *pb.ContentTreePart:
		return ContentTreePart(m)
	case *pb.JobCursorList:
		return JobCursorList(m)
	case *pb.RouteSnapshotList:
		return RouteSnapshotList(m)
	case *pb.StorageList:
		return StorageList(m)
	case *pb.JobDefinition:
		return JobDefinition(m)
	case *pb.EvictionBasis:
		return EvictionBasis(m)
	case *pb.IndexSet:
		return IndexSet(m)
	case *pb.IndexRange:
		return IndexRange(m)
	case *pb.TargetBaseline:
		return TargetBaseline(m)
	case *pb.Destination:
		return Destination(m)
	case *pb.JobPolicies:
		return JobPolicies(m)
	case *pb.JobEvent:
		return JobEvent(m)
	case *pb.JobEventAck:
		return JobEventAck(m)
	case *pb.StepEvidence:
		return StepEvidence(m)
	case *pb.StageEvidence:
		return StageEvidence(m)
	case *pb.TransferEvidence:
		return TransferEvidence(m)
	case *pb.MaterializeEvidence:
		return MaterializeEvidence(m)
	case *pb.VerifyEvidence:
		return VerifyEvidence(m)
	case *pb.CommitEvidence:
		return CommitEvidence(m)
	case *pb.ReleaseEvidence:
		return ReleaseEvidence(m)
	case *pb.PurgeEvidence:
		return PurgeEvidence(m)
	case *pb.RestoreEvidence:
		return RestoreEvidence(m)
	case *pb.JobSnapshot:
		return JobSnapshot(m)
	case *pb.CommandRecord:
		return CommandRecord(m)
	case *pb.TransferManifest:
		return TransferManifest(m)
	case *pb.EndpointIdentity:
		return EndpointIdentity(m)
	case *pb.RouteIdentity:
		return RouteIdentity(m)
	case *pb.ManifestFile:
		return ManifestFile(m)
	case *pb.ManifestArtifact:
		return ManifestArtifact(m)
	case *pb.ManifestFingerprints:
		return ManifestFingerprints(m)
	case *pb.ReadyMarker:
		return ReadyMarker(m)
	case *pb.RegisterRequest:
		return RegisterRequest(m)
	case *pb.RegisterResponse:
		return RegisterResponse(m)
	case *pb.LivenessSettings:
		return LivenessSettings(m)
	case *pb.RegisterRejected:
		return RegisterRejected(m)
	case *pb.Heartbeat:
		return Heartbeat(m)
	case *pb.HeartbeatAck:
		return HeartbeatAck(m)
	case *pb.Route:
		return Route(m)
	case *pb.RouteOptions:
		return RouteOptions(m)
	case *pb.RouteEndpoint:
		return RouteEndpoint(m)
	case *pb.SharedEndpoint:
		return SharedEndpoint(m)
	case *pb.RsyncEndpoint:
		return RsyncEndpoint(m)
	case *pb.SyncthingEndpoint:
		return SyncthingEndpoint(m)
	case *pb.PeerEndpoint:
		return PeerEndpoint(m)
	case *pb.WayResult:
		return WayResult(m)
	case *pb.CreateRoute:
		return CreateRoute(m)
	case *pb.UpdateRoute:
		return UpdateRoute(m)
	case *pb.RemoveRoute:
		return RemoveRoute(m)
	case *pb.RouteUpdate:
		return RouteUpdate(m)
	case *pb.ProbeResult:
		return ProbeResult(m)
	case *pb.RouteUpdateAck:
		return RouteUpdateAck(m)
	case *pb.RouteSnapshot:
		return RouteSnapshot(m)
	case *pb.Ownership:
		return run(m, (*checker).ownership)
	case *pb.Publishing:
		return run(m, (*checker).publishing)
	case *pb.ShareLimits:
		return run(m, (*checker).shareLimits)
	case *pb.ShareLimit:
		return run(m, (*checker).shareLimit)
	case *pb.SeedingFacts:
		return run(m, (*checker).seeding)
	case *pb.BackendTraits:
		return run(m, (*checker).traits)
	case *pb.TreePlan:
		return run(m, func(c *checker, t *pb.TreePlan) { c.treePlan(t, false) })
	case *pb.Refresh:
		return run(m, func(c *checker, r *pb.Refresh) { c.refresh(r, false) })
	case *pb.ManifestDirectory:
		return run(m, (*checker).manifestDirectory)
	case *pb.FilesystemProfile, *pb.ContentTotals, *pb.JournalSummary, *pb.PartfileFormat, *pb.ManifestTotals, *pb.Trace:
		return nil // every value of their fields is valid
	}
	return backupMessage(m)
}
