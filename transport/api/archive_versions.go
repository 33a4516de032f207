package api

import (
	"cmp"
	"slices"
	"strconv"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func versionRoutes() []route {
	return archiveSection("Versions").of(
		route{at: "GET /archive/versions", id: "listVersions", op: withQuery[shape.VersionsQuery, shape.VersionPage]((*API).listVersions),
			about: "List the old versions of a folder's files. The daemons are asked."},
		route{at: "POST /archive/restores", id: "createRestore", op: withBody[shape.NewRestore, shape.Restore]((*API).createRestore), status: 202,
			about: "Preview the restore of a file, a folder or a whole directory, and create its routes if there are none. No file changes " +
				"until the preview is started as a job, or the batch is started."},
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
	found, err := a.Archive.Copies.Find(c.Context(), q.Path, q.Daemon.ID())
	if err != nil {
		return out, err
	}
	all := []shape.FileVersion{}
	out.Unasked = []string{}
	for _, k := range found.Keepers {
		list, err := a.Archive.Copies.History(c.Context(), k)
		if fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Conflict) || fault.Is(err, fault.Stale) {
			out.Unasked = slices.Compact(append(out.Unasked, fault.Message(err)))
		} else if err != nil {
			return out, err
		}
		for _, v := range list {
			out.TotalBytes += v.GetBytes()
			all = append(all, shape.FileVersion{Path: v.GetPath(), FullPath: k.FullPathOf(v.GetPath()), DaemonID: k.Daemon.ID.String(),
				Daemon: k.Daemon.Name, Bytes: v.GetBytes(),
				Mtime: stampOrNull(v.GetMtime()), Until: shape.Time(copies.Before(v.GetRetiredAt().AsTime())), Deleted: v.GetDeleted(), JobID: v.GetJobId()})
		}
	}
	if len(all)+len(out.Unasked) == 0 {
		if err := a.Archive.Copies.CheckExists(c.Context(), found.Keepers); err != nil {
			return out, err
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
