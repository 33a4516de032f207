package backups

import (
	"cmp"
	"path"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// This file reads the tables that releases up to 0.5.0 have kept about the copies of folders.

// oldPlace is a folder of a daemon. Its path begins with the ID of the root.
type oldPlace struct {
	daemonNo int64
	path     string
}

// oldCopy is a folder that came from another.
type oldCopy struct {
	oldPlace
	source     oldPlace
	sourceName string // of its daemon
	// isDoubtful: the server cannot tell which of its files are the last copies, because several sources have written to it, or the
	// database was restored since it was last compared.
	isDoubtful bool
	daemons    [2]uuid.UUID // of the source and of the copy
}

// selectOldCopies reads those of all daemons. The first of a path owns it.
func selectOldCopies(tx store.Reader) ([]oldCopy, error) {
	return store.All(tx, func(row *store.Row) (c oldCopy, err error) {
		err = row.Scan(&c.daemonNo, &c.path, &c.source.daemonNo, &c.source.path, &c.sourceName, &c.daemons[0], &c.daemons[1], &c.isDoubtful)
		c.source.path = path.Join(c.source.path, path.Base(c.path))
		return c, err
	}, `SELECT m.daemon_no, m.path, m.source_daemon_no, m.source_dir, s.name, s.id, d.id,
			EXISTS (SELECT 1 FROM archive_mixed_copies x WHERE x.daemon_no = m.daemon_no AND x.path = m.path)
			OR EXISTS (SELECT 1 FROM archive_restored_mirrors x WHERE x.daemon_no = m.daemon_no AND x.path = m.path)
		FROM archive_mirrors m CROSS JOIN daemons s ON s.daemon_no = m.source_daemon_no CROSS JOIN daemons d ON d.daemon_no = m.daemon_no
		WHERE m.source_dir <> '' ORDER BY +m.rowid`)
}

// oldRule is what a policy says about the folders that it keeps.
type oldRule struct {
	Source    uuid.UUID
	Selection batch.Selection
	On, To    []struct{ Daemon uuid.UUID }
	Refresh   bool
}

func selectOldRules(tx store.Reader) ([]oldRule, error) {
	return store.All(tx, func(row *store.Row) (r oldRule, err error) {
		err = row.Scan(store.JSON(&r))
		return r, err
	}, `SELECT rule FROM archive_policies`)
}

// oldResource is a folder by its resource ID.
type oldResource struct {
	daemonNo int64
	id       string
}

// selectHeld reads the source folders whose change waits for approval at a daemon.
func selectHeld(tx store.Reader, targetNo int64) ([]oldResource, error) {
	return store.All(tx, func(row *store.Row) (r oldResource, err error) {
		err = row.Scan(&r.daemonNo, &r.id)
		return r, err
	}, `SELECT d.daemon_no, h.resource_id FROM (
			SELECT batch_no, resource_id FROM archive_held_refreshes WHERE target_daemon_no = ? AND NOT approved
			UNION SELECT batch_no, resource_id FROM archive_held_changes WHERE NOT approved) h
		CROSS JOIN archive_policies p USING (batch_no) CROSS JOIN daemons d ON d.id = unhex(p.rule ->> 'source', '-')`, targetNo)
}

// oldEviction is an eviction, or a held removal that stands in for an unknown one.
type oldEviction struct {
	id     uuid.UUID
	jobNo  int64 // of a removal: the last job before it
	isJob  bool
	at     time.Time
	source oldResource
	name   string // of the folder
}

// selectOldEvictions includes those that are about to release, since their copy is verified already.
func selectOldEvictions(tx store.Reader) ([]oldEviction, error) {
	return store.All(tx, func(row *store.Row) (e oldEviction, err error) {
		err = row.Scan(&e.id, &e.jobNo, &e.isJob, &e.at, &e.source.daemonNo, &e.source.id, &e.name)
		return e, err
	}, `SELECT id, job_no, 1, created_at, source_daemon_no, request ->> 'resource_id', title FROM archive_jobs
			WHERE `+jobsql.Evict+` AND (`+jobsql.Open+` OR committed = 1) AND NOT `+jobsql.Cancelled+` AND source_daemon_no IS NOT NULL
				AND request ->> 'resource_id' LIKE 'tree:%'
		UNION ALL SELECT id, after_job_no, 0, held_at, daemon_no, resource_id, name FROM archive_held_removals WHERE state <> 'approved'
		ORDER BY 4`)
}

// selectEvicted is empty for an eviction of release 0.3.0, which stored no list.
func selectEvicted(tx store.Reader, e oldEviction) ([]folder.File, error) {
	if e.isJob {
		return copies.QueryFiles(tx, `SELECT files FROM archive_evicted_files WHERE job_no = ?`, e.jobNo)
	}
	return copies.QueryFiles(tx, `SELECT files FROM archive_held_removal_files WHERE id = ?`, e.id)
}

// selectSuperseded reads the evicted files that later refreshes have replaced or removed with a user's approval.
func selectSuperseded(tx store.Reader, e oldEviction) ([]folder.File, error) {
	return copies.QueryFiles(tx, `SELECT s.files FROM archive_superseded_files s CROSS JOIN archive_jobs j USING (job_no)
			CROSS JOIN archive_evidence e ON e.job_no = j.job_no AND e.step = ?
		WHERE s.name = ? AND s.job_no > ? AND NOT j.`+jobsql.Cancelled+` AND NOT `+jobsql.Undone,
		int32(pb.JobStep_JOB_STEP_COMMIT), e.name, e.jobNo)
}

// oldCheck says which files of an eviction a folder is expected to have.
type oldCheck struct {
	resourceID string
	share      []folder.File // nil: all
	dismissed  []folder.File // a user knows that they are missing
	edits      []folder.File // they have taken the places of evicted ones
}

func selectOldChecks(tx store.Reader, e oldEviction, daemonNo int64) ([]oldCheck, error) {
	return store.All(tx, func(row *store.Row) (c oldCheck, err error) {
		var parts [3][]byte
		err = row.Scan(&c.resourceID, &parts[0], &parts[1], &parts[2])
		for i, list := range []*[]folder.File{&c.share, &c.dismissed, &c.edits} {
			files, failure := copies.DecodeFiles(nil, parts[i])
			*list, err = files, cmp.Or(err, failure)
		}
		return c, err
	}, `SELECT resource_id, coalesce(share, x''), dismissed, edits FROM archive_evicted_checks WHERE job_no = ? AND daemon_no = ? AND ?`,
		e.jobNo, daemonNo, e.isJob)
}

// selectDoubtful reads the files that only a copy had after a restore of the database, and the versions that were made of such files
// at a daemon.
func selectDoubtful(tx store.Reader, daemonNo int64) ([]folder.File, error) {
	return copies.QueryFiles(tx, `SELECT files FROM archive_doubtful_files UNION ALL
		SELECT g.files FROM archive_guarded_versions g CROSS JOIN archive_jobs j USING (job_no) WHERE NOT g.evicted AND j.target_daemon_no = ?`, daemonNo)
}

const sqlIntoFolders = jobsql.TransferOrAdopt + ` AND target_daemon_no = ?1 AND definition IS NOT NULL AND request ->> 'resource_id' LIKE 'tree:%'
	AND coalesce(request ->> '$.destination.contentRootId', ?2) = ?2`

// selectJobsInto reads those that have written folders in a root, and the first that still does; "" if none does.
func selectJobsInto(tx store.Reader, at place) (all []string, open string, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var id uuid.UUID
		var isOpen bool
		err := row.Scan(&id, &isOpen)
		if all = append(all, id.String()); isOpen {
			open = cmp.Or(open, id.String())
		}
		return err
	}, `SELECT id, `+jobsql.Open+` FROM archive_jobs WHERE `+sqlIntoFolders+` ORDER BY job_no`, at.daemon.No, at.root)
	return all, open, err
}
