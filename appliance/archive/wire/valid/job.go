package valid

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/frame/canonical"
)

// jobRelations are those of commands, definitions, events and evidence (archive 2.6 to 2.9).
func (c *checker) jobRelations(m proto.Message) {
	switch m := m.(type) {
	case *pb.Command:
		c.command(m)
	case *pb.CommandAck:
		c.commandAck(m)
	case *pb.AssignJob:
		c.must(canonical.Sum(m.Definition) == m.DefinitionSha256, "definition_sha256", "must be the digest of the definition")
	case *pb.ExecuteStepCommand:
		c.must(stepOf(m) == m.Step, "params", "must be those of the step")
	case *pb.MaterializeParams:
		staged := m.ManifestSha256+m.JobDir != ""
		c.must(staged || m.AdoptContentRevision != "", "adopt_content_revision", "is required without a job directory")
		c.must(!staged || m.ManifestSha256 != "", "manifest_sha256", "is required with job_dir")
		c.must(!staged || m.JobDir != "", "job_dir", "is required with manifest_sha256")
	case *pb.ReconcileJobCommand:
		c.reconcileJob(m)
	case *pb.CloseJob:
		ends := []pb.JobState{pb.JobState_JOB_STATE_COMPLETED, pb.JobState_JOB_STATE_FAILED, pb.JobState_JOB_STATE_CANCELLED}
		c.must(slices.Contains(ends, m.FinalState), "final_state", "must be COMPLETED, FAILED or CANCELLED")
	case *pb.JobCursor:
		assigned := []pb.JobState{pb.JobState_JOB_STATE_ASSIGNED, pb.JobState_JOB_STATE_RUNNING, pb.JobState_JOB_STATE_STALLED, pb.JobState_JOB_STATE_COMPLETED}
		c.must(m.Revision > 0 || !slices.Contains(assigned, m.State), "revision", "must be at least 1 once the job is assigned")
		c.must(m.OutboxFirstSequence <= m.LastEventSequence, "outbox_first_sequence", "must be at most last_event_sequence")
	case *pb.JobDefinition:
		c.definition(m)
	case *pb.JobEvent:
		c.event(m)
	case *pb.JobSnapshot:
		c.snapshot(m)
	case *pb.StageEvidence:
		c.methods(m.Methods)
	case *pb.MaterializeEvidence:
		c.methods(m.Methods)
	case *pb.VerifyEvidence:
		c.must(m.PiecesGood <= m.PiecesChecked, "pieces_good", "must be at most pieces_checked")
	case *pb.CommitEvidence:
		c.must(m.Resource.ClientId == m.ClientId, "resource.client_id", "must be the client of the commit")
	}
}

// EvidenceStep returns the step that an evidence proves, UNSPECIFIED if it has none.
func EvidenceStep(m *pb.StepEvidence) pb.JobStep { return stepOf(m) }

// stepOf is for a message whose oneof has a field for each step, under the step's name.
func stepOf(m proto.Message) pb.JobStep {
	r := m.ProtoReflect()
	var name protoreflect.Name
	if set := r.WhichOneof(r.Descriptor().Oneofs().Get(0)); set != nil {
		name = set.Name()
	}
	return pb.JobStep(pb.JobStep_value["JOB_STEP_"+strings.ToUpper(string(name))])
}

func (c *checker) command(m *pb.Command) {
	switch m.Operation.(type) {
	case nil:
		c.fail("operation", unsupported("is none that this version knows"))
	case *pb.Command_RequestJobSnapshot:
		c.must(m.JobId != "", "job_id", "is required")
	case *pb.Command_AssignJob, *pb.Command_ExecuteStep, *pb.Command_CancelJob, *pb.Command_ReconcileJob, *pb.Command_CloseJob:
		c.must(m.JobId != "", "job_id", "is required")
		c.must(m.Precondition != nil, "precondition", "is required")
	}
	if a, p := m.GetAssignJob(), m.Precondition; a != nil {
		c.must(p.GetExpectedRevision() == 0, "precondition.expected_revision", "must be 0 for an assignment")
		c.must(p.GetExpectedLastEventSequence() == 0, "precondition.expected_last_event_sequence", "must be 0 for an assignment")
		c.must(p.GetDefinitionSha256() == a.DefinitionSha256, "precondition.definition_sha256", "must be that of the assignment")
		c.must(a.Definition.JobId == m.JobId, "assign_job.definition.job_id", "must be the job of the command")
	}
	if r := m.GetReconcileJob(); r != nil {
		c.must(r.Authoritative.JobId == m.JobId, "reconcile_job.authoritative.job_id", "must be the job of the command")
	}
}

func (c *checker) commandAck(m *pb.CommandAck) {
	const rejected = pb.AckStatus_ACK_STATUS_REJECTED
	if m.Status == pb.AckStatus_ACK_STATUS_DUPLICATE {
		c.must(m.StoredStatus == pb.AckStatus_ACK_STATUS_ACCEPTED || m.StoredStatus == rejected, "stored_status", "must be ACCEPTED or REJECTED with DUPLICATE")
	} else {
		c.must(m.StoredStatus == 0, "stored_status", "must be set only with DUPLICATE")
	}
	if m.Status == rejected || m.Status == pb.AckStatus_ACK_STATUS_CONFLICT || m.StoredStatus == rejected {
		c.must(m.Error != nil, "error", "is required for a refusal")
	}
}

func (c *checker) reconcileJob(m *pb.ReconcileJobCommand) {
	restores := m.Disposition == pb.ReconcileDisposition_RECONCILE_DISPOSITION_RESTORE_DEFINITION
	c.must(restores == (m.Definition != nil), "definition", "is required for RESTORE_DEFINITION, and for no other disposition")
	if d := m.Definition; d != nil {
		c.must(d.JobId == m.Authoritative.JobId, "definition.job_id", "must be the job of the cursor")
		c.must(canonical.Sum(d) == m.Authoritative.DefinitionSha256, "authoritative.definition_sha256", "must be the digest of the definition")
	}
}

func (c *checker) definition(m *pb.JobDefinition) {
	transfers := m.Operation == pb.JobOperation_JOB_OPERATION_TRANSFER
	adopts := m.Operation == pb.JobOperation_JOB_OPERATION_ADOPT
	evicts := m.Operation == pb.JobOperation_JOB_OPERATION_EVICT
	refresh := m.Tree.GetRefresh()
	undoes := len(refresh.GetUndoes()) > 0
	mayBeBare := (transfers || undoes) && m.Tree != nil && slices.Contains(m.RequiredCapabilities, archive.Bare)
	c.must(!adopts || m.TargetClientId == m.Source.ClientId, "target_client_id", "must be the client of source for ADOPT")
	c.must(transfers == (m.RouteId != ""), "route_id", "is required for TRANSFER, and for no other operation")
	c.must(mayBeBare || len(m.Requested.Ranges) > 0, "requested.ranges", "must not be empty")
	c.must(!transfers || m.Baseline != nil, "baseline", "is required")
	c.must(evicts || m.Destination != nil, "destination", "is required")
	c.must(!evicts || m.Eviction != nil, "eviction", "is required")
	c.must(!m.Tree.GetLive() || transfers, "tree.live", "must be set for TRANSFER only")
	c.must(!undoes || adopts, "tree.refresh.undoes", "must be set for ADOPT only")
	if refresh != nil {
		c.must(transfers || undoes, "tree.refresh", "must be set for TRANSFER only")
		c.must(refresh.ShapeRevision != "" || len(refresh.Mends) > 0 || archive.ExtendsSelection(m), "tree.refresh.shape_revision", "is required")
	}
}

// EventStates is the client's state after an event of each kind (archive 2.8).
var EventStates = map[pb.JobEventKind]pb.JobState{
	pb.JobEventKind_JOB_EVENT_KIND_STEP_STARTED:   pb.JobState_JOB_STATE_RUNNING,
	pb.JobEventKind_JOB_EVENT_KIND_PROGRESS:       pb.JobState_JOB_STATE_RUNNING,
	pb.JobEventKind_JOB_EVENT_KIND_STALLED:        pb.JobState_JOB_STATE_STALLED,
	pb.JobEventKind_JOB_EVENT_KIND_RESUMED:        pb.JobState_JOB_STATE_RUNNING,
	pb.JobEventKind_JOB_EVENT_KIND_STEP_COMPLETED: pb.JobState_JOB_STATE_ASSIGNED,
	pb.JobEventKind_JOB_EVENT_KIND_STEP_FAILED:    pb.JobState_JOB_STATE_ASSIGNED,
	pb.JobEventKind_JOB_EVENT_KIND_STEP_CANCELLED: pb.JobState_JOB_STATE_CANCELLED,
	pb.JobEventKind_JOB_EVENT_KIND_HELD:           pb.JobState_JOB_STATE_MANUAL,
}

func (c *checker) event(m *pb.JobEvent) {
	const held = pb.JobEventKind_JOB_EVENT_KIND_HELD
	c.must(m.Step != 0 || m.Kind == pb.JobEventKind_JOB_EVENT_KIND_STEP_CANCELLED || m.Kind == held, "step", "is required for this kind")
	c.must(m.State == EventStates[m.Kind], "state", "must be that of the kind")
	switch m.Kind {
	case pb.JobEventKind_JOB_EVENT_KIND_PROGRESS, pb.JobEventKind_JOB_EVENT_KIND_STALLED, pb.JobEventKind_JOB_EVENT_KIND_RESUMED:
		c.must(m.Progress != nil, "progress", "is required for this kind")
	case pb.JobEventKind_JOB_EVENT_KIND_STEP_COMPLETED:
		c.must(m.Progress != nil, "progress", "is required for this kind")
		c.must(EvidenceStep(m.Evidence) == m.Step, "evidence", "must be that of the step")
	case pb.JobEventKind_JOB_EVENT_KIND_STEP_FAILED, held:
		c.must(m.Error != nil, "error", "is required for this kind")
	}
}

func (c *checker) snapshot(m *pb.JobSnapshot) {
	if m.Error != nil {
		c.must(m.LastPart, "error", "must be in the last part")
		c.must(len(m.Events)+len(m.Commands)+len(m.Evidence) == 0 && m.JournalSummary == nil, "error", "must be alone")
		return
	}
	c.must(m.Cursor != nil, "cursor", "is required")
	c.must(m.StateEpoch != "", "state_epoch", "is required")
	all(c, "events", ".job_id", m.Events, "must be the job of the cursor", func(e *pb.JobEvent) bool { return e.JobId == m.Cursor.GetJobId() })
	ordered(c, "events", ".sequence", m.Events, func(a, b *pb.JobEvent) bool { return a.Sequence < b.Sequence })
}

func (c *checker) methods(filesByMethod map[string]uint32) {
	for name := range filesByMethod {
		c.must(pb.MaterializeMethod_value["MATERIALIZE_METHOD_"+name] != 0, "methods", "must have names of methods without their prefix, such as HARDLINK, as keys")
	}
}
