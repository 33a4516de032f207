package api

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func versionRoutes() []route {
	return archiveSection("Versions").of(
		route{at: "GET /archive/versions", id: "listVersions", op: withQuery[shape.VersionsQuery, shape.VersionPage]((*API).listVersions),
			about: "List the old versions of a folder's files. The daemons are asked."},
		route{at: "POST /archive/versions/restore", id: "previewRestore",
			op: withBody[shape.RestoreRequest, shape.RestorePreview]((*API).previewRestore), status: 202,
			about: "Preview the restore of a folder or a part of it, and create its route if there is none. No file changes until the " +
				"preview is started as a job."},
		route{at: "POST /archive/policies/{id}/restore", id: "planSourceRestore",
			op: withBody[shape.SourceRestoreRequest, shape.SourceRestore]((*API).planSourceRestore), bodyOptional: true,
			about: "Find a copy of everything that a policy's source has lost, and create the routes back. Nothing is queued. " +
				"409 if the daemon to restore to cannot list its content."},
	)
}

func (a *API) listVersions(c *call, q shape.VersionsQuery) (out shape.VersionPage, err error) {
	keepers, err := a.Archive.Copies.Keepers(c.Context(), q.Path, q.Daemon.ID())
	if err != nil {
		return out, err
	}
	all := []shape.FileVersion{}
	out.Unasked = []string{}
	for _, k := range keepers {
		list, err := a.Archive.Copies.Versions(c.Context(), k)
		if fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Conflict) {
			out.Unasked = append(out.Unasked, fault.Message(err))
		} else if err != nil {
			return out, err
		}
		for _, v := range list {
			out.TotalBytes += v.GetBytes()
			all = append(all, shape.FileVersion{Path: v.GetPath(), DaemonID: k.Daemon.ID.String(), Daemon: k.Daemon.Name, Bytes: v.GetBytes(),
				Mtime: stampOrNull(v.GetMtime()), Until: shape.Time(copies.Before(v.GetRetiredAt().AsTime())), Deleted: v.GetDeleted(), JobID: v.GetJobId()})
		}
	}
	slices.SortStableFunc(all, func(a, b shape.FileVersion) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), b.Until.Std().Compare(a.Until.Std()))
	})
	from, limit := int(min(max(q.Cursor.Or(0), 0), int64(len(all)))), a.pageLimit(q.Limit)
	out.Total, out.Items = len(all), all[from:]
	if len(out.Items) > limit {
		out.Items, out.NextCursor = out.Items[:limit], new(strconv.Itoa(from+limit))
	}
	return out, nil
}

func (a *API) previewRestore(c *call, in shape.RestoreRequest) (out shape.RestorePreview, err error) {
	if in.Beside && in.Delete {
		return out, fault.Field("delete", "is for a restore in place")
	}
	fit, there, err := a.restoreEnds(c, in)
	if err != nil {
		return out, err
	}
	to, err := a.restoreTarget(c, in, fit[0])
	if err != nil {
		return out, err
	}
	at, err := a.restoreTime(in)
	if err != nil {
		return out, err
	}
	from, at, err := a.Archive.Copies.Nearest(c.Context(), fit, at)
	if err != nil {
		return out, err
	}
	source := &batch.Machine{No: from.Daemon.No, ID: from.Daemon.ID, Name: from.Daemon.Name, Online: from.Daemon.Online}
	over, links, err := a.awaitRoute(c, source, to)
	if err != nil {
		return out, err
	}
	d := &pb.Destination{ContentRootId: in.Root, RelativeDir: from.Summary.GetRelativeDir(), PreserveLayout: true}
	if in.Root == "" {
		d.ContentRootId, d.RelativeDir, err = a.Archive.Copies.RestoreDir(c.Context(), from, there, to.No, in.Beside)
		if err != nil {
			return out, err
		}
	}
	if in.Beside {
		d.RelativeDir = path.Join(d.RelativeDir, archive.RestoredDir(at))
	}
	req := job.Request{Operation: pb.JobOperation_JOB_OPERATION_TRANSFER, Source: source.ID, Target: to.ID, Route: over, Destination: d,
		ResourceID: archive.AsOf(from.ResourceID(), at), Refresh: !in.Beside, KeepOthers: !in.Delete, LeaveOut: true,
		Origin: job.Origin{Reason: archive.Clip("it restores "+from.Path, 400) + " as of " + at.UTC().Format(time.RFC3339)}}
	req.Policies = &pb.JobPolicies{KeepFreeBytes: archive.RestoreKeepFreeBytes}
	if links { // a later edit would change the kept version
		req.Policies.StageMethods = []pb.MaterializeMethod{pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE}
	}
	id, err := a.Archive.Previews.PreviewFiles(a.audited(c, "preview.create", "preview", nil), req, patternsFor(from.Path), by(c).Principal)
	if err != nil {
		return out, err
	}
	p, err := a.Archive.Previews.Show(c.Context(), id)
	return shape.RestorePreview{Preview: showPreview(&p), Path: from.Path, AsOf: shape.Time(at), From: *showMachine(source), To: *showMachine(to),
		Into: d.RelativeDir}, err
}

// restoreEnds finds the copies to restore from, the best first, and all folders of that path.
func (a *API) restoreEnds(c *call, in shape.RestoreRequest) (fit, all []*copies.Keeper, err error) {
	if all, err = a.Archive.Copies.Keepers(c.Context(), in.Path, uuid.Nil); err != nil {
		return nil, nil, err
	}
	fit = slices.DeleteFunc(slices.Clone(all), func(k *copies.Keeper) bool {
		return k.Daemon.ID == in.To.ID() || in.From != "" && k.Daemon.ID != in.From.ID()
	})
	switch {
	case len(fit) == 0:
		return nil, nil, fault.Field("from", "must be a daemon that has a copy of the folder, and differ from the one to restore to")
	case len(fit) > 1 && fit[1].Daemon == fit[0].Daemon:
		return nil, nil, fault.Field("path", "is ambiguous: begin with %s or %s", copies.FolderPath(fit[0].Summary), copies.FolderPath(fit[1].Summary))
	case !fit[0].Daemon.Online:
		return nil, nil, fault.New(fault.Unavailable, "daemon %s, which has the copy, is offline", fit[0].Daemon.Name)
	case !fit[0].KeepsVersions:
		return nil, nil, fault.New(fault.Conflict, "daemon %s is too old to restore versions; upgrade it", fit[0].Daemon.Name)
	}
	return fit, all, nil
}

func (a *API) restoreTarget(c *call, in shape.RestoreRequest, from *copies.Keeper) (*batch.Machine, error) {
	id := in.To.ID()
	if id == uuid.Nil && from.Source == nil {
		return nil, fault.Field("to", "is required, because the folder at %s is not known to be a copy of another", from.Daemon.Name)
	}
	if id == uuid.Nil {
		id = from.Source.ID
	}
	d, err := a.Archive.Daemons.Daemon(c.Context(), id)
	return &batch.Machine{No: d.No, ID: d.ID, Name: d.Name, Online: d.Online}, err
}

// restoreTime is zero for the latest version.
func (a *API) restoreTime(in shape.RestoreRequest) (time.Time, error) {
	if in.AsOf == "" {
		return time.Time{}, nil
	}
	if now := a.opts.Clock.Now(); in.AsOf.Time().After(now) { // such as the end of today
		return now, nil
	}
	if in.AsOf.Time().Unix() <= 0 {
		return time.Time{}, fault.Field("as_of", "must be after 1970")
	}
	return in.AsOf.Time(), nil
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
	out = shape.SourceRestore{To: *showMachine(r.Target), Unavailable: texts(r.Unavailable), Partial: texts(r.Partial),
		Batches: []shape.Shipment{}}
	for _, s := range r.From {
		_, links, err := a.awaitRoute(c, s.Daemon, r.Target)
		if err != nil {
			return out, err
		}
		out.Batches = append(out.Batches, shape.Shipment{From: *showMachine(s.Daemon), Root: s.Root, Resources: s.Resources,
			Gaps: texts(s.Gaps), MayLink: links})
	}
	return out, nil
}
