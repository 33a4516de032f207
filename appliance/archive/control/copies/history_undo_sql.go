package copies

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// addReinstated adds the paths that an undo has brought back into a copy, which the history dropped when neither side had them.
// They are added at each load until the next job, since a comparison of the tree from before the undo would drop them again.
func addReinstated(tx store.Reader, m *Mirror, copyID string) error {
	before := len(m.Mirrored)
	err := store.Each(tx, func(row *store.Row) error {
		var name string
		var isDirectory bool
		err := row.Scan(&name, &isDirectory)
		if isDirectory {
			m.Mirrored.AddDirectory(folder.Below(name))
		} else {
			m.Mirrored.Add(folder.Below(name))
		}
		return err
	}, `SELECT f.path, f.kind = ?4 FROM archive_copies c CROSS JOIN archive_jobs u ON u.job_no = c.verified_job_no
			CROSS JOIN json_each(u.request, '$.undoes') undone CROSS JOIN archive_jobs j ON j.id = unhex(undone.value, '-')
			CROSS JOIN archive_previews v ON v.job_no = j.job_no
			CROSS JOIN archive_preview_files f INDEXED BY archive_preview_files_changed ON f.preview_no = v.preview_no
		WHERE c.daemon_no = ?1 AND c.resource_id = ?2 AND j.source_daemon_no = ?3 AND f.change <> '' AND f.change = 'gone'`,
		m.Copy.DaemonNo, copyID, m.Source.DaemonNo, int32(pb.FileKind_FILE_KIND_DIRECTORY))
	if len(m.Mirrored) > before {
		m.Mirrored.Seal()
	}
	return err
}
