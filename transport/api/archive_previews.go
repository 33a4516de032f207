package api

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/durationpb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// previewJob begins a preview and, when the caller wants, waits for it.
func (a *API) previewJob(c *call, q shape.WaitQuery, body deferred[shape.NewPreview]) (out shape.Preview, err error) {
	in, checks := body.decode()
	req := jobRequest(in, checks)
	if err := checks.err(); err != nil {
		return out, err
	}
	id, err := a.Archive.Previews.PreviewFiles(a.audited(c, "preview.create", "preview", nil), req, in.Files, by(c).Principal)
	if err != nil {
		return out, inOurWords(err, "resource_id", "source.resource", "source", "source.daemon", "target", "target.daemon",
			"destination.content_root_id", "destination.root",
			"destination.relative_dir", "destination.dir", "parent", "parent_job", "requested", "indices", "max_verify_age", "max_verify_age_seconds",
			"policies.sparse_policy", "policies.sparse", "policies.partfile_mode", "policies.partfile", "policies.conflict_policy", "policies.conflict",
			"policies.trash_retention", "policies.trash_retention_seconds")
	}
	return a.awaitPreview(c, id, q.Wait.Duration())
}

func (a *API) getPreview(c *call, q shape.WaitQuery) (out shape.Preview, err error) {
	id := c.id("id")
	return a.awaitPreview(c, id, q.Wait.Duration())
}

// awaitPreview sets the status 202 while the preview runs.
func (a *API) awaitPreview(c *call, id uuid.UUID, wait time.Duration) (out shape.Preview, err error) {
	if wait > 0 {
		ctx, cancel := context.WithTimeout(c.Context(), wait)
		_, err := a.Archive.Previews.Wait(ctx, id)
		cancel()
		if err != nil && !(errors.Is(ctx.Err(), context.DeadlineExceeded) && c.Context().Err() == nil) {
			return out, err
		}
	}
	p, err := a.Archive.Previews.Show(c.Context(), id)
	if err != nil {
		return out, err
	}
	if p.State == preflight.Running {
		c.status = http.StatusAccepted
	}
	return showPreview(&p), nil
}

func (a *API) listPreviewFiles(c *call, q shape.PreviewFilesQuery) (out shape.Page[shape.PlannedFile], err error) {
	id := c.id("id")
	limit := a.pageLimit(q.Limit)
	files, err := a.Archive.Previews.Files(c.Context(), id, q.Cursor.Or(-1), limit, q.Change.Split()...)
	if out.Items = each(files, showPlanned); len(files) == limit {
		out.NextCursor = new(strconv.FormatInt(int64(files[limit-1].Index), 10))
	}
	return out, err
}

// jobRequest converts a request and checks the rules between its fields.
func jobRequest(in shape.NewPreview, checks *checks) job.Request {
	r := job.Request{Operation: shape.JobOperation(in.Operation).Proto(), Source: in.Source.Daemon.ID(), ResourceID: in.Source.Resource,
		Target: in.Target.Daemon.ID(), Route: in.Route.ID(), Parent: in.ParentJob.ID(), Policies: jobPolicies(in.Policies),
		EvictAfter: in.EvictAfter, AllowLibraryLinks: in.AllowLibraryLinks, AllowAttributeLoss: in.AllowAttributeLoss,
		AcceptDrop: in.AcceptDrop, LeaveOut: in.LeaveOut,
		Refresh: in.Refresh, MaxVerifyAge: time.Duration(in.MaxVerifyAgeSeconds) * time.Second}
	if r.Operation == pb.JobOperation_JOB_OPERATION_ADOPT && !checks.Has("target") {
		r.Target = r.Source
	}
	if in.Indices != nil {
		var err error
		if r.Requested, err = parseIndices(*in.Indices); err != nil {
			checks.Bad("indices", "%v", err)
		}
		if in.Files != nil {
			checks.Bad("indices", "is not for use beside files")
		}
	}
	if d := in.Destination; d != nil {
		r.Destination = &pb.Destination{ContentRootId: d.Root, RelativeDir: d.Dir, Category: d.Category, Labels: d.Labels,
			PreserveLayout: d.PreserveLayout}
	}
	return r
}

func jobPolicies(in *shape.JobPolicies) *pb.JobPolicies {
	if in == nil {
		return nil
	}
	out := &pb.JobPolicies{
		VerifyLevel:        in.VerifyLevel.Proto(),
		SparsePolicy:       in.Sparse.Proto(),
		PartfileMode:       in.Partfile.Proto(),
		ConflictPolicy:     in.Conflict.Proto(),
		Quiesce:            in.Quiesce.Proto(),
		Activation:         in.Activation.Proto(),
		Cleanup:            in.Cleanup.Proto(),
		StageMethods:       each(in.StageMethods, (*shape.MaterializeMethod).Proto),
		MaterializeMethods: each(in.MaterializeMethods, (*shape.MaterializeMethod).Proto),
		KeepFreeBytes:      uint64(optional.Value(in.KeepFreeBytes)),
	}
	if n := in.TrashRetentionSeconds; n != nil {
		out.TrashRetention = durationpb.New(time.Duration(*n) * time.Second)
	}
	return out
}

// parseIndices reads a set of file indices such as 0-3,7.
func parseIndices(text string) (*pb.IndexSet, error) {
	bad := errors.New("must be indices and ranges in ascending order, such as 0-3,7")
	set := &pb.IndexSet{}
	next := uint64(0)
	for _, part := range strings.Split(text, ",") {
		low, high, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			high = low
		}
		first, err := strconv.ParseUint(low, 10, 31)
		if err != nil {
			return nil, bad
		}
		last, err := strconv.ParseUint(high, 10, 31)
		if err != nil || last < first || first < next {
			return nil, bad
		}
		next = last + 1
		if n := len(set.Ranges); n > 0 && uint64(set.Ranges[n-1].Last)+1 == first { // neighbours are one range
			set.Ranges[n-1].Last = uint32(last)
			continue
		}
		set.Ranges = append(set.Ranges, &pb.IndexRange{First: uint32(first), Last: uint32(last)})
	}
	return set, nil
}

func showPreview(p *preflight.Preview) shape.Preview {
	return shape.Preview{ID: p.ID.String(), Operation: archive.Word(p.Operation), State: string(p.State), Summary: p.Summary, Warnings: texts(p.Warnings),
		WarningCodes: texts(p.WarningCodes),
		Error:        showArchiveError(p.Error), Started: p.JobNo != 0, JobID: idOrNull(p.Job), CreatedAt: shape.Time(p.CreatedAt),
		FinishedAt: instant(p.FinishedAt), Request: showPreviewRequest(p.Request)}
}

func showPreviewRequest(r job.Request) *shape.PreviewRequest {
	retention := archive.DefaultTrashRetention
	if d := r.Policies.GetTrashRetention(); d != nil {
		retention = d.AsDuration()
	}
	return &shape.PreviewRequest{SourceID: r.Source.String(), TargetID: r.Target.String(), ResourceID: r.ResourceID,
		Root: r.Destination.GetContentRootId(), Dir: r.Destination.GetRelativeDir(), EvictAfter: r.EvictAfter, Mend: r.Mend != "",
		RetentionSeconds: int64(retention / time.Second)}
}

func showPlanned(f *preflight.PlannedFile) shape.PlannedFile {
	return shape.PlannedFile{Index: f.Index, Path: f.Path, Action: archive.Word(f.Action), Method: optional.Of(archive.Word(f.Method)),
		Bytes: f.Logical, Warning: optional.Of(f.Warning),
		Kind: optional.Of(archive.Word(f.Kind)), Change: optional.Of(string(f.Change))}
}
