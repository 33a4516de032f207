package api

import (
	"strings"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func snapshotRoutes() []route {
	const base = "/archive/snapshots"
	unreachable, file := []int{404, 409}, []content{asFile(mediaBytes)}
	return archiveSection("Snapshots").of(
		route{at: "GET " + base, id: "listSnapshots", op: withQuery[shape.SnapshotsQuery, shape.SnapshotPage]((*API).listSnapshots), also: unreachable,
			about: "List the snapshots of a backup, newest first, with what each has changed at the path. All these routes ask a destination, " +
				"since the server stores no file names."},
		route{at: "GET " + base + "/files", id: "listSnapshotFiles", also: unreachable,
			op:    withQuery[shape.SnapshotFilesQuery, shape.SnapshotFilePage]((*API).listSnapshotFiles),
			about: "List a directory of a snapshot, with its evicted files. For a file, list that."},
		route{at: "GET " + base + "/changes", id: "listSnapshotChanges", also: unreachable,
			op:    withQuery[shape.SnapshotChangesQuery, shape.SnapshotFilePage]((*API).listSnapshotChanges),
			about: "List what differs between two snapshots."},
		route{at: "GET " + base + "/search", id: "searchSnapshots", also: unreachable,
			op:    withQuery[shape.SnapshotSearchQuery, shape.SnapshotFilePage]((*API).searchSnapshots),
			about: "Find names in all snapshots, also those of deleted files. Each path is listed once, in its last version."},
		route{at: "GET " + base + "/versions", id: "listSnapshotVersions", also: unreachable,
			op:    withQuery[shape.SnapshotVersionsQuery, shape.SnapshotFilePage]((*API).listSnapshotVersions),
			about: "List the versions of a file, or of all files in a directory, the newest included."},
		route{at: "GET " + base + "/download", id: "downloadSnapshotFile", asWrite: true, forms: file, also: []int{409, 429},
			op: withQuery[shape.SnapshotDownload, written[none]]((*API).downloadSnapshotFile),
			about: "Download a version of a file. It needs the permission to restore, and is audited. If the bytes have another hash than the " +
				"snapshot, the response is 409 or ends before its Content-Length."},
		route{at: "POST " + base + "/fetch", id: "fetchSnapshotContents", forms: file, also: []int{429},
			op: withBody[shape.SnapshotFetch, written[none]]((*API).fetchSnapshotContents),
			about: "Fetch trees and contents by their hashes, as `snapshots extract` does. The client verifies them. The response has " +
				"an item for each page and file, or without any the JSON of the state that has the path. An item is frames: an offset in 8 bytes, " +
				"a length in 4, both big-endian, and the data. The last has the offset -1, and the text of the item's error if there is one."},
	)
}

// checkTime refuses what no message to a daemon can hold.
func checkTime(field string, t shape.Timestamp) (time.Time, error) {
	if t == "" {
		return time.Time{}, nil
	} else if t.Time().Unix() <= 0 || !t.Message().IsValid() {
		return time.Time{}, fault.Field(field, "must be after 1970 and before 10000")
	}
	return t.Time(), nil
}

func (a *API) locate(c *call, p shape.BackupPath, asOf shape.Timestamp) (*backups.Located, error) {
	at, err := checkTime("as_of", asOf)
	if err != nil {
		return nil, err
	}
	return a.Archive.Backups.Locate(c.Context(), p.Path, p.Daemon.ID(), at)
}

// askBackup sends a query to the destination that has the path as of a time.
func askBackup[P any](a *API, c *call, in shape.BackupQuery, asOf shape.Timestamp,
	show func(shape.BackupPlace, *pb.BackupQuery, *pb.BackupResponse) P) (out P, err error) {
	l, err := a.locate(c, in.Paging().BackupPath, asOf)
	if err != nil {
		return out, err
	}
	q := in.Message()
	q.Limit = uint64(a.pageLimit(int64(q.Limit)))
	var r *pb.BackupResponse
	var warnings []string
	if topic := q.GetTopic(); topic != pb.BackupTopic_BACKUP_TOPIC_FILES && topic != pb.BackupTopic_BACKUP_TOPIC_CHANGES {
		r, warnings, err = l.QueryAll(c.Context(), q)
	} else {
		r, err = l.Query(c.Context(), q)
	}
	if err != nil {
		return out, err
	}
	place := shape.BackupPlace{Directory: l.Directory, DaemonID: l.Daemon.ID.String(), Holder: l.Holder, Warnings: warnings}
	for _, why := range l.Unasked {
		place.Warnings = append(place.Warnings, "a backup that may be newer is left out: "+why)
	}
	return show(place, q, r), nil
}

func (a *API) listSnapshots(c *call, in shape.SnapshotsQuery) (shape.SnapshotPage, error) {
	return askBackup(a, c, &in, "", shape.BackupPlace.Snapshots)
}

func (a *API) listSnapshotFiles(c *call, in shape.SnapshotFilesQuery) (shape.SnapshotFilePage, error) {
	return askBackup(a, c, &in, in.AsOf, shape.BackupPlace.Files)
}

func (a *API) listSnapshotChanges(c *call, in shape.SnapshotChangesQuery) (out shape.SnapshotFilePage, err error) {
	if _, err := checkTime("as_of", in.AsOf); err != nil {
		return out, err
	}
	if _, err := checkTime("since", in.Since); err != nil {
		return out, err
	}
	if in.Since != "" { // the destination with the nearest snapshot, and not one that was away then
		if out, err = askBackup(a, c, &in, in.Since, shape.BackupPlace.Files); !fault.Is(err, fault.Conflict) {
			return out, err
		}
	}
	return askBackup(a, c, &in, "", shape.BackupPlace.Files) // either side may lack the path
}

func (a *API) searchSnapshots(c *call, in shape.SnapshotSearchQuery) (out shape.SnapshotFilePage, err error) {
	if strings.TrimSpace(in.Q) == "" {
		return out, fault.Field("q", "is required")
	}
	return askBackup(a, c, &in, "", shape.BackupPlace.Files)
}

func (a *API) listSnapshotVersions(c *call, in shape.SnapshotVersionsQuery) (shape.SnapshotFilePage, error) {
	return askBackup(a, c, &in, "", shape.BackupPlace.Files)
}
