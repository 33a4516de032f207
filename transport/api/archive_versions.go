package api

import (
	"math"
	"strconv"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/transport/api/shape"
)

func versionRoutes() []route {
	return archiveSection("Versions").of(
		route{at: "GET /archive/versions", id: "listVersions", op: withQuery[shape.VersionsQuery, shape.VersionPage]((*API).listVersions),
			about: "List the old versions of a folder's files. The daemons are asked."},
		route{at: "POST /archive/restores", id: "createRestore", op: withBody[shape.NewRestore, shape.Restore]((*API).createRestore), status: 202,
			about: "Begin the preview of a restore, and create its routes if there are none. No file changes until it is started."},
		route{at: "GET /archive/restores/{id}", id: "getRestore", op: withQuery[shape.WaitQuery, shape.Restore]((*API).getRestore),
			about: "Get a restore. With `wait`, wait while it is previewing, running or undoing."},
		route{at: "POST /archive/restores/{id}/start", id: "startRestore",
			op: withBody[shape.NoFields, shape.Restore](restoreVerb("start", (*backups.Service).Start)), bodyOptional: true,
			about: "Start a restore within a day of its preview, or try a failed one again."},
		route{at: "POST /archive/restores/{id}/undo", id: "undoRestore",
			op: withBody[shape.NoFields, shape.Restore](restoreVerb("undo", (*backups.Service).Undo)), bodyOptional: true,
			about: "Put back what a restore has replaced. One that runs is stopped first."},
		route{at: "POST /archive/policies/{id}/restore", id: "planSourceRestore",
			op: withBody[shape.SourceRestoreRequest, shape.SourceRestore]((*API).planSourceRestore), bodyOptional: true,
			about: "Find a copy of everything that a policy's source has lost, and create the routes back. Nothing is queued. " +
				"409 if the daemon to restore to cannot list its content."},
	)
}

func (a *API) listVersions(c *call, q shape.VersionsQuery) (out shape.VersionPage, err error) {
	from, limit := int(min(max(q.Cursor.Or(0), 0), math.MaxInt32)), a.pageLimit(q.Limit)
	all, err := a.Archive.Backups.Versions(c.Context(), q.Path, q.Daemon.ID(), from+limit)
	if err != nil {
		return out, err
	}
	out.Total, out.TotalBytes, out.Unasked = int(all.Total), all.TotalBytes, texts(all.Unasked)
	out.Items = each(all.First[min(from, len(all.First)):min(from+limit, len(all.First))], func(v *backups.Version) shape.FileVersion {
		return shape.FileVersion{Path: v.GetPath(), FullPath: v.FullPath, DaemonID: v.Holder.ID.String(), Daemon: v.Holder.Name, Bytes: v.GetBytes(),
			Mtime: stampOrNull(v.GetMtime()), Until: shape.Time(v.GetUntil().AsTime()), Deleted: v.GetChange() == pb.FileChange_FILE_CHANGE_REMOVED}
	})
	if from+limit < out.Total {
		out.NextCursor = new(strconv.Itoa(from + limit))
	}
	return out, nil
}
