package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// previewJob begins a preview and, when the caller wants, waits for it.
func (a *API) previewJob(w http.ResponseWriter, c *call) error {
	q := c.query()
	wait := q.wait()
	if err := q.err(); err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	req, patterns := jobRequest(b)
	if err := b.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	id, err := s.Previews.PreviewFiles(a.audited(c, "preview.create", "preview", nil), req, patterns, by(c).Principal)
	if err != nil {
		return inOurWords(err, "resource_id", "source.resource", "source", "source.daemon", "target", "target.daemon",
			"destination.content_root_id", "destination.root",
			"destination.relative_dir", "destination.dir", "parent", "parent_job", "requested", "indices", "max_verify_age", "max_verify_age_seconds",
			"policies.sparse_policy", "policies.sparse", "policies.partfile_mode", "policies.partfile", "policies.conflict_policy", "policies.conflict",
			"policies.trash_retention", "policies.trash_retention_seconds")
	}
	return a.replyPreview(w, c, s, id, wait)
}

func (a *API) getPreview(w http.ResponseWriter, c *call) error {
	q := c.query()
	wait := q.wait()
	if err := q.err(); err != nil {
		return err
	}
	return a.onJob(c, func(s *Archive, id uuid.UUID) error { return a.replyPreview(w, c, s, id, wait) })
}

// replyPreview answers 202 while the preview runs.
func (a *API) replyPreview(w http.ResponseWriter, c *call, s *Archive, id uuid.UUID, wait time.Duration) error {
	if wait > 0 {
		ctx, cancel := context.WithTimeout(c.Context(), wait)
		_, err := s.Previews.Wait(ctx, id)
		cancel()
		if err != nil && !(errors.Is(ctx.Err(), context.DeadlineExceeded) && c.Context().Err() == nil) {
			return err
		}
	}
	p, err := s.Previews.Show(c.Context(), id)
	if err != nil {
		return err
	}
	status := http.StatusOK
	if p.State == preflight.Running {
		status = http.StatusAccepted
	}
	return reply(w, c, status, showPreview(&p))
}

// changes reads a list of changes with commas between them.
func (q *query) changes() (out []preflight.Change) {
	text := q.text("change", 256)
	if text == "" {
		return nil
	}
	known := []preflight.Change{preflight.Added, preflight.Changed, preflight.Gone, preflight.Attributes, preflight.LeftOut}
	for word := range strings.SplitSeq(text, ",") {
		if !slices.Contains(known, preflight.Change(word)) {
			q.bad("change", "must be a list of new, changed, gone, attributes, left_out, separated by commas")
			return nil
		}
		out = append(out, preflight.Change(word))
	}
	return out
}

func (a *API) listPreviewFiles(w http.ResponseWriter, c *call) error {
	q := c.query()
	changes := q.changes()
	after := q.count("cursor", 0, -1)
	limit := q.count("limit", 1, int64(a.opts.DefaultPage))
	if err := q.err(); err != nil {
		return err
	}
	limit = min(limit, int64(a.opts.MaxPage))
	return a.onJob(c, func(s *Archive, id uuid.UUID) error {
		files, err := s.Previews.Files(c.Context(), id, after, int(limit), changes...)
		if err != nil {
			return err
		}
		out := shape.Page[shape.PlannedFile]{Items: each(files, showPlanned)}
		if len(files) > 0 && len(files) == int(limit) {
			next := strconv.FormatInt(int64(out.Items[len(files)-1].Index), 10)
			out.NextCursor = &next
		}
		return reply(w, c, http.StatusOK, out)
	})
}

// jobRequest reads what an operator asks for.
func jobRequest(b *body) (req job.Request, patterns []string) {
	b.only("operation", "source", "target", "route", "files", "indices", "destination", "policies", "parent_job", "evict_after",
		"max_verify_age_seconds", "allow_library_links", "accept_drop", "leave_out", "refresh", "allow_unchecked")
	word := oneWord(b, "operation", enumWords(pb.JobOperation(0).Descriptor()))
	r := job.Request{Operation: pb.JobOperation(enumValue(pb.JobOperation(0).Descriptor(), word)), EvictAfter: b.is("evict_after"),
		AllowLibraryLinks: b.is("allow_library_links"), AcceptDrop: b.is("accept_drop"), LeaveOut: b.is("leave_out"), Refresh: b.is("refresh"),
		AllowUnchecked: b.is("allow_unchecked")}
	patterns = b.texts("files", preflight.MaxPatterns)
	if source := b.within("source", "daemon", "resource"); source != nil {
		r.Source, r.ResourceID = orNilID(source.id("daemon")), source.required("resource")
		b.take(source)
	}
	if target := b.within("target", "daemon"); target != nil {
		r.Target = orNilID(target.id("daemon"))
		b.take(target)
	}
	if r.Operation == pb.JobOperation_JOB_OPERATION_ADOPT && !b.has("target") {
		r.Target = r.Source
	}
	r.Route, r.Parent = orNilID(b.id("route")), orNilID(b.id("parent_job"))
	if text := b.text("indices"); text != nil {
		set, err := parseIndices(*text)
		if err != nil {
			b.bad("indices", "%v", err)
		}
		if patterns != nil {
			b.bad("indices", "is not for use beside files")
		}
		r.Requested = set
	}
	if d := b.within("destination", "root", "dir", "category", "labels", "preserve_layout"); d != nil {
		r.Destination = &pb.Destination{ContentRootId: d.required("root"), RelativeDir: optional.Value(d.text("dir")), Category: optional.Value(d.text("category")),
			Labels: d.texts("labels", 64), PreserveLayout: d.is("preserve_layout")}
		b.take(d)
	}
	r.Policies = policies(b)
	if n := b.int("max_verify_age_seconds"); n != nil {
		if *n < 1 {
			b.bad("max_verify_age_seconds", "must be at least 1")
		}
		r.MaxVerifyAge = time.Duration(*n) * time.Second
	}
	return r, patterns
}

// policies reads what of a job's policies is not as usual; nil when all of it is.
func policies(b *body) *pb.JobPolicies {
	p := b.within("policies", "verify_level", "sparse", "partfile", "conflict", "stage_methods", "materialize_methods", "quiesce",
		"activation", "keep_free_bytes", "trash_retention_seconds", "cleanup")
	if p == nil {
		return nil
	}
	out := &pb.JobPolicies{
		VerifyLevel:        pb.VerifyLevel(p.enum("verify_level", pb.VerifyLevel(0))),
		SparsePolicy:       pb.SparsePolicy(p.enum("sparse", pb.SparsePolicy(0))),
		PartfileMode:       pb.PartfileMode(p.enum("partfile", pb.PartfileMode(0))),
		ConflictPolicy:     pb.ConflictPolicy(p.enum("conflict", pb.ConflictPolicy(0))),
		Quiesce:            pb.QuiescePolicy(p.enum("quiesce", pb.QuiescePolicy(0))),
		Activation:         pb.ActivationPolicy(p.enum("activation", pb.ActivationPolicy(0))),
		Cleanup:            pb.CleanupPolicy(p.enum("cleanup", pb.CleanupPolicy(0))),
		StageMethods:       p.methods("stage_methods"),
		MaterializeMethods: p.methods("materialize_methods"),
	}
	if n := p.long("keep_free_bytes", 1); n != nil {
		out.KeepFreeBytes = uint64(*n)
	}
	if n := p.long("trash_retention_seconds", 0); n != nil {
		if *n > int64(archive.MaxTrashRetention/time.Second) {
			p.bad("trash_retention_seconds", "must be at most %d", int64(archive.MaxTrashRetention/time.Second))
		} else {
			out.TrashRetention = durationpb.New(time.Duration(*n) * time.Second)
		}
	}
	b.take(p)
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

// The members of bodies that these requests have and others do not.

// enum is an optional value of an enum; 0 when it is absent.
func (b *body) enum(name string, of protoreflect.Enum) int32 {
	s := b.text(name)
	if s == nil {
		return 0
	}
	n := enumValue(of.Descriptor(), *s)
	if n == 0 {
		b.bad(name, "must be one of %s", strings.Join(enumWords(of.Descriptor()), ", "))
	}
	return int32(n)
}

func (b *body) methods(name string) []pb.MaterializeMethod {
	var out []pb.MaterializeMethod
	for _, s := range b.texts(name, 16) {
		n := enumValue(pb.MaterializeMethod(0).Descriptor(), s)
		if n == 0 {
			b.bad(name, "must be a list of %s", strings.Join(enumWords(pb.MaterializeMethod(0).Descriptor()), ", "))
			return nil
		}
		out = append(out, pb.MaterializeMethod(n))
	}
	return out
}

func showPreview(p *preflight.Preview) shape.Preview {
	return shape.Preview{ID: p.ID.String(), Operation: enumText(p.Operation), State: string(p.State), Summary: p.Summary, Warnings: texts(p.Warnings),
		WarningCodes: texts(p.WarningCodes),
		Error:        showArchiveError(p.Error), Started: p.JobNo != 0, JobID: idOrNull(p.Job), CreatedAt: shape.Time(p.CreatedAt),
		FinishedAt: instant(p.FinishedAt), Request: showPreviewRequest(p.Request)}
}

func showPreviewRequest(stored string) *shape.PreviewRequest {
	var r job.Request
	if r.UnmarshalJSON([]byte(stored)) != nil {
		return nil
	}
	retention := archive.DefaultTrashRetention
	if d := r.Policies.GetTrashRetention(); d != nil {
		retention = d.AsDuration()
	}
	return &shape.PreviewRequest{SourceID: r.Source.String(), TargetID: r.Target.String(), ResourceID: r.ResourceID,
		Root: r.Destination.GetContentRootId(), Dir: r.Destination.GetRelativeDir(), EvictAfter: r.EvictAfter, Mend: r.Mend != "",
		RetentionSeconds: int64(retention / time.Second)}
}

func showPlanned(f *preflight.PlannedFile) shape.PlannedFile {
	return shape.PlannedFile{Index: f.Index, Path: f.Path, Action: enumText(f.Action), Method: optional.Of(enumText(f.Method)),
		Bytes: f.Logical, Warning: optional.Of(f.Warning),
		Kind: optional.Of(enumText(f.Kind)), Change: optional.Of(string(f.Change))}
}
