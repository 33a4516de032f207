package api

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/transport/api/shape"
)

// previewRestore is the released route, whose response has no room for a directory.
func (a *API) previewRestore(c *call, in shape.RestoreRequest) (out shape.RestorePreview, err error) {
	r, _, err := a.planRestore(c, in)
	if err != nil {
		return out, err
	}
	if r.Directory {
		return out, fault.Field("path", "is a directory of several folders, which POST /archive/restores takes")
	}
	return a.previewFolder(c, r, in)
}

func (a *API) createRestore(c *call, in shape.NewRestore) (out shape.Restore, err error) {
	if len(in.Folders) > 0 {
		return a.restoreChosen(c, in)
	}
	if in.Path == "" {
		return out, fault.Field("path", "is required")
	}
	asked := shape.RestoreRequest{Path: in.Path, AsOf: in.AsOf, From: in.From, To: in.To, Root: in.Root, Beside: in.Beside, Delete: in.Delete}
	r, at, err := a.planRestore(c, asked)
	if err != nil {
		return out, err
	}
	if r.Directory {
		return a.previewDirectory(c, r, asked, at)
	}
	preview, err := a.previewFolder(c, r, asked)
	return shape.Restore{Preview: &preview}, err
}

func (a *API) restoreChosen(c *call, in shape.NewRestore) (out shape.Restore, err error) {
	if in.Path != "" || in.AsOf != "" || in.From != "" || in.Root != "" || in.Beside || in.Delete {
		return out, fault.Field("folders", "excludes all other fields but to")
	}
	var chosen []copies.ChosenFolder
	for _, f := range in.Folders {
		chosen = append(chosen, copies.ChosenFolder{From: f.From.ID(), ResourceID: f.ResourceID, Root: f.Root, AddOnly: f.AddOnly})
	}
	r, err := a.Archive.Copies.PlanChosen(c.Context(), in.To.ID(), chosen)
	if err != nil {
		return out, err
	}
	return a.previewDirectory(c, r, shape.RestoreRequest{Path: human.Count(len(chosen), "item")}, time.Time{})
}

// planRestore also returns the time that was asked for, which is zero for the latest version.
func (a *API) planRestore(c *call, in shape.RestoreRequest) (r *copies.Restoration, at time.Time, err error) {
	if in.Beside && in.Delete {
		return nil, at, fault.Field("delete", "is for a restore in place")
	}
	if in.AsOf != "" {
		at = in.AsOf.Time()
		if at.Unix() <= 0 {
			return nil, at, fault.Field("as_of", "must be after 1970")
		}
		if now := a.opts.Clock.Now(); at.After(now) { // such as the end of today
			at = now
		}
	}
	r, err = a.Archive.Copies.PlanRestore(c.Context(), copies.RestoreWish{Path: in.Path, From: in.From.ID(), To: in.To.ID(), Root: in.Root, At: at,
		Beside: in.Beside, Delete: in.Delete})
	if err == nil && in.Beside {
		r.Warnings = append(r.Warnings, "the new directory is not backed up, so move what you want to keep out of it, and then delete it")
	}
	return r, at, err
}

func queueMachine(m *copies.Machine) *batch.Machine {
	return &batch.Machine{No: m.No, ID: m.ID, Name: m.Name, Online: m.Online}
}

// restoreJob is the request for a folder as of f.At. It lacks the route.
func restoreJob(f copies.FolderRestore, to *copies.Machine, in shape.RestoreRequest) job.Request {
	d := &pb.Destination{ContentRootId: f.Root, RelativeDir: f.Dir, PreserveLayout: true}
	if in.Beside {
		d.RelativeDir = path.Join(d.RelativeDir, archive.RestoredDir(f.At))
	}
	policies := &pb.JobPolicies{KeepFreeBytes: archive.RestoreKeepFreeBytes}
	if f.AddOnly {
		policies.ConflictPolicy = pb.ConflictPolicy_CONFLICT_POLICY_ADOPT_IDENTICAL
	}
	reason := archive.Clip("it restores "+f.From.Path, 400) + " as of " + f.At.UTC().Format(time.RFC3339)
	return job.Request{Operation: pb.JobOperation_JOB_OPERATION_TRANSFER, Source: f.From.Daemon.ID, Target: to.ID, Destination: d,
		ResourceID: archive.AsOf(f.From.ResourceID(), f.At), Refresh: !in.Beside && !f.AddOnly, AddOnly: f.AddOnly, KeepOthers: !in.Delete, LeaveOut: true,
		Ignore: f.From.Ignore, Policies: policies, Origin: job.Origin{Reason: reason}}
}

func (a *API) previewFolder(c *call, r *copies.Restoration, in shape.RestoreRequest) (out shape.RestorePreview, err error) {
	f := r.Folders[0]
	source, to := queueMachine(f.From.Daemon), queueMachine(r.To)
	req := restoreJob(f, r.To, in)
	req.Warnings = r.Warnings
	if req.Route, _, err = a.awaitRoute(c, source, to); err != nil {
		return out, err
	}
	id, err := a.Archive.Previews.PreviewFiles(a.audited(c, "preview.create", "preview", nil), req, patternsFor(f.From.Path), by(c).Principal)
	if err != nil {
		return out, err
	}
	p, err := a.Archive.Previews.Show(c.Context(), id)
	return shape.RestorePreview{Preview: showPreview(&p), Path: f.From.Path, AsOf: shape.Time(f.At), From: *showMachine(source), To: *showMachine(to),
		Root: f.Root, Into: req.Destination.GetRelativeDir()}, err
}

// previewDirectory makes one batch of all folders. at is zero for their latest state.
func (a *API) previewDirectory(c *call, r *copies.Restoration, in shape.RestoreRequest, at time.Time) (out shape.Restore, err error) {
	restore := batch.Restore{Title: "restore " + archive.Clip(in.Path, 300), Warnings: r.Warnings, Dated: !at.IsZero()}
	if restore.Dated {
		restore.Title += " as of " + at.UTC().Format("2006-01-02 15:04 UTC")
	}
	restore.Title += " to " + r.To.Name
	now, routed := a.opts.Clock.Now(), map[*copies.Machine]bool{}
	for _, f := range r.Folders {
		if from := f.From.Daemon; from.Online && r.To.Online && !routed[from] {
			routed[from] = true
			if _, _, err := a.awaitRoute(c, queueMachine(from), queueMachine(r.To)); err != nil {
				return out, err
			}
		}
		f.At = cmp.Or(at, now)
		req := restoreJob(f, r.To, in)
		req.ResourceID = archive.AsOf(f.From.ResourceID(), cmp.Or(at, archive.Latest))
		if f.AsOriginal {
			req.ResourceID = archive.AsOriginal(f.From.ResourceID(), cmp.Or(at, archive.Latest))
		}
		restore.Parts = append(restore.Parts, batch.Part{Name: path.Join(f.Root, req.Destination.GetRelativeDir(), f.From.Path),
			Bytes: f.From.Summary.GetLogicalBytes(), Request: req})
	}
	for _, x := range r.Roots {
		o := x.State.GetOwnership()
		root := batch.Root{ID: x.Root, Mode: o.GetMode(), UID: o.GetUid(), GID: o.GetGid(), Mtime: x.State.GetMtime().AsTime(), Differs: x.Differs}
		if in.Beside {
			root.Dir = archive.RestoredDir(cmp.Or(at, now))
		}
		restore.Roots = append(restore.Roots, root)
	}
	for _, x := range r.Links {
		links := batch.Links{Record: x.Record, Root: x.Root, Count: x.Count, Differ: x.Differ}
		if in.Beside {
			links.Dir = archive.RestoredDir(cmp.Or(at, now))
		}
		restore.Links = append(restore.Links, links)
	}
	if err := a.addRemovals(c, &restore, r); err != nil {
		return out, err
	}
	id, err := a.Archive.Batches.PreviewRestore(a.auditedBatch(c, "preview", map[string]any{"operation": "restore"}), r.To.ID, restore, c.who.ID)
	if err != nil {
		return out, err
	}
	b, err := a.readBatch(c, id.String())
	return shape.Restore{Batch: &b}, err
}

// addRemovals spares the folders that no backup would have had, whenever they existed.
func (a *API) addRemovals(c *call, restore *batch.Restore, r *copies.Restoration) error {
	if len(r.Others) == 0 {
		return nil
	}
	policies, err := a.Archive.Policies.All(c.Context())
	if err != nil {
		return err
	}
	var spared []string
	for _, f := range r.Others {
		selects := func(p *policy.Policy) bool { return p.Rule.Source == r.To.ID && p.Rule.Selection.Fits(f.Summary) }
		if f.HasCopy || slices.ContainsFunc(policies, selects) {
			restore.Removals = append(restore.Removals, batch.Removal{Name: copies.FolderPath(f.Summary), Bytes: f.Summary.GetLogicalBytes(),
				ResourceID: f.Summary.GetResource().GetResourceId(), RootPath: f.RootPath})
		} else {
			spared = append(spared, f.Label)
		}
	}
	if len(spared) > 0 {
		restore.Warnings = append(restore.Warnings, "not removed, because no policy selects them: "+copies.NamesOf(spared))
	}
	return nil
}

// wildcards leaves backslashes alone, which in a path of a tree begin the escapes that patterns know too.
var wildcards = strings.NewReplacer("*", `\*`, "?", `\?`, "[", `\[`)

// patternsFor chooses a path of a tree with all below it.
func patternsFor(treePath string) []string {
	if !strings.Contains(treePath, "/") {
		return nil
	}
	return []string{wildcards.Replace(treePath) + "/**"}
}

// awaitRoute is ensureRoute with a wait for the probe. If the route does not work, the preview says why. links: the
// files could arrive as hard links. Otherwise they are linked into the outbox, which a full disk allows too.
func (a *API) awaitRoute(c *call, source, target *batch.Machine) (id uuid.UUID, links bool, err error) {
	if id, _, err = a.ensureRoute(c, source, target); err != nil {
		return id, false, err
	}
	detail, err := a.routeDetail(c, id.String(), probePatience)
	return id, detail.Way == nil || *detail.Way == enumText(pb.RouteWay_ROUTE_WAY_SHARED_DIRECTORY), err
}

func (a *API) planSourceRestore(c *call, in shape.SourceRestoreRequest) (out shape.SourceRestore, err error) {
	r, err := a.Archive.Policies.Restoration(c.Context(), c.PathValue("id"), in.To.ID())
	if err != nil {
		return out, err
	}
	out = shape.SourceRestore{To: *showMachine(r.Target), Unavailable: texts(r.Unavailable), Partial: texts(r.Partial), Unknown: texts(r.Unknown),
		Batches: []shape.Shipment{}, Incomplete: []shape.IncompleteFolder{}}
	for _, f := range r.Incomplete {
		out.Incomplete = append(out.Incomplete, shape.IncompleteFolder{From: *showMachine(f.From), ResourceID: f.ResourceID, Root: f.Root, Text: f.Text})
	}
	for _, s := range r.From {
		_, links, err := a.awaitRoute(c, s.Daemon, r.Target)
		if err != nil {
			return out, err
		}
		out.Batches = append(out.Batches, shape.Shipment{From: *showMachine(s.Daemon), Root: s.Root, Resources: s.Resources,
			Gaps: texts(s.Gaps), MayLink: links, Folders: texts(s.Folders)})
	}
	return out, nil
}
