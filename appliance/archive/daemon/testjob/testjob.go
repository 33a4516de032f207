// Package testjob runs a small copy and an eviction in scratch directories of a daemon's roots, through the worker that does real
// jobs. It plays the server and both daemons, and needs no database.
package testjob

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/beneath"
)

// Job names the roots to try. They may be the same.
type Job struct {
	Content, Outbox, Receive *beneath.Root
	// Evict also evicts the source and purges its trash.
	Evict bool
	// Options has the modes and the group of published files.
	Options work.Options
}

// Run does the job, and removes all that it made.
func (j Job) Run(ctx context.Context) (err error) {
	s := &scratch{roots: map[string]*beneath.Root{}}
	defer func() { err = errors.Join(err, s.remove(context.WithoutCancel(ctx))) }()
	if err := s.make(j); err != nil {
		return err
	}
	r := &run{}
	if r.source, err = newSide(s, sourceRoot, j.Options); err != nil {
		return err
	}
	if r.target, err = newSide(s, targetRoot, j.Options); err != nil {
		return err
	}
	if err := r.planTransfer(ctx, j.Content.Inside()); err != nil {
		return err
	}
	if err := r.steps(ctx); err != nil || !j.Evict {
		return err
	}
	r.planEviction()
	return r.steps(ctx)
}

// run is the server's part.
type run struct {
	source, target *side
	def            *pb.JobDefinition
	route          *pb.Route
	evidence       map[pb.JobStep]archive.Proof
}

func (r *run) planTransfer(ctx context.Context, content *beneath.Root) error {
	measured, err := content.Probe(ctx)
	if err != nil {
		return err
	}
	list, err := r.source.backend.ListResources(ctx)
	if err != nil {
		return err
	}
	if len(list.Resources) != 1 {
		return fmt.Errorf("the directory %s was written, but is not listed", folder)
	}
	tree, err := r.source.backend.ContentTree(ctx, list.Resources[0].GetResource().GetResourceId(), backend.TreeOptions{})
	if err != nil {
		return err
	}
	var all []uint32
	for i := range tree.Files.Len() {
		all = append(all, tree.Files.Entry(i).GetIndex())
	}
	ref := proto.CloneOf(tree.Header.GetResource())
	ref.ClientId = r.source.id.String()
	r.route = &pb.Route{RouteId: uuid.NewString(), Kind: pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY, SourceClientId: ref.ClientId,
		TargetClientId: r.target.id.String(), Source: &pb.RouteEndpoint{RootId: outboxRoot},
		Target: &pb.RouteEndpoint{RootId: receiveRoot, Endpoint: &pb.RouteEndpoint_Shared{Shared: &pb.SharedEndpoint{SharedMarker: outboxRoot}}}}
	r.def = &pb.JobDefinition{JobId: uuid.NewString(), Operation: pb.JobOperation_JOB_OPERATION_TRANSFER, Source: ref,
		TargetClientId: r.route.TargetClientId, RouteId: r.route.RouteId, Requested: archive.Indices(all...).Message(),
		SourceContentRevision: tree.Header.GetContentRevision(), Policies: archive.DefaultPolicies(), CreatedAt: timestamppb.Now(),
		Baseline:    &pb.TargetBaseline{Present: &pb.IndexSet{}, FilesystemProfile: measured.Profile},
		Destination: &pb.Destination{ContentRootId: targetRoot, PreserveLayout: true},
		Tree:        &pb.TreePlan{SourceShapeRevision: tree.Header.GetShapeRevision(), AllDirectories: true}}
	r.def.Policies.KeepFreeBytes = 0 // a full disk is the preview's to report
	return nil
}

func (r *run) planEviction() {
	d := proto.CloneOf(r.def)
	d.JobId, d.ParentJobId, d.Operation = uuid.NewString(), r.def.JobId, pb.JobOperation_JOB_OPERATION_EVICT
	d.RouteId, d.Baseline, d.Destination = "", nil, nil
	d.Eviction = &pb.EvictionBasis{TargetCommit: r.evidence[pb.JobStep_JOB_STEP_COMMIT].Message.GetCommit()}
	d.Policies.TrashRetention = durationpb.New(0)
	r.def = d
}

// steps runs the job's plan and closes the job.
func (r *run) steps(ctx context.Context) error {
	r.evidence = map[pb.JobStep]archive.Proof{}
	source, target := r.job(r.source, pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE), r.job(r.target, pb.ParticipantRole_PARTICIPANT_ROLE_TARGET)
	for _, p := range archive.Plan(r.def.GetOperation()) {
		at, job := r.target, target
		if archive.Executor(p.Step) == source.Role {
			at, job = r.source, source
		}
		command, err := archive.ExecuteStepCommand(r.def, p.Step, 1, r.evidence, r.def.GetCreatedAt().AsTime())
		if err != nil {
			return err
		}
		e, err := at.worker.Run(ctx, &daemon.Task{Job: job, CommandID: uuid.New(), Execute: command, Progress: func(*pb.Progress) {},
			Confirmed: context.Cause, Commit: func(_ context.Context, record daemon.CommitRecord) error {
				job.Record, job.Committed = &record, true
				return nil
			}})
		if err != nil {
			return fmt.Errorf("step %s: %w", strings.TrimPrefix(p.Step.String(), "JOB_STEP_"), err)
		}
		r.evidence[p.Step] = archive.Proof{Message: e, SHA256: archive.EvidenceDigest(e)}
	}
	return errors.Join(r.source.worker.Close(ctx, source), r.target.worker.Close(ctx, target))
}

func (r *run) job(s *side, role pb.ParticipantRole) *daemon.Job {
	return &daemon.Job{ID: uuid.MustParse(r.def.JobId), ClientID: s.id, Definition: r.def, Digest: archive.DefinitionDigest(r.def), Route: r.route,
		Role: role, Journal: &journal{},
		Evidence: func(_ context.Context, step pb.JobStep) (*pb.StepEvidence, error) {
			if archive.Executor(step) != role {
				return nil, nil
			}
			return r.evidence[step].Message, nil
		}}
}
