package copies

import (
	"time"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// selectLastTransfer reads the last job that had brought a folder up to its source by a time. Where a policy refreshes the folder,
// one that only adds files does not count: the refresh was held.
// It dates a transfer by its start, since one that was interrupted brings the state of that time.
func selectLastTransfer(tx store.Reader, k *Keeper, resourceID string, by time.Time) (u update, err error) {
	var definition []byte
	_, err = store.Found(tx.QueryRow(`SELECT j.created_at, j.definition FROM archive_jobs j
		CROSS JOIN archive_evidence e ON e.job_no = j.job_no AND e.step = ?
		WHERE j.`+jobsql.Transfer+` AND j.target_daemon_no = ? AND j.request -> 'mend' IS NULL AND e.stored_at <= ? AND instr(e.evidence, ?) > 0
			AND NOT (? AND j.request -> 'add_only' IS NOT NULL AND j.request -> 'from_copy' IS NULL)
		ORDER BY j.job_no DESC LIMIT 1`, int32(pb.JobStep_JOB_STEP_COMMIT), k.Daemon.No, by, []byte(resourceID), k.terms.Refresh).Scan(&u.copiedAt, &definition))
	var d pb.JobDefinition
	if proto.Unmarshal(definition, &d) == nil {
		u.state = d.GetSource().GetIdentity().GetTreeFingerprint()
	}
	return u, err
}

// selectOnlyAdded reports whether the last transfer of a resource to a daemon was limited to the files that its copy lacked.
func selectOnlyAdded(tx store.Reader, targetNo int64, resourceID string) (onlyAdded bool, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT request -> 'add_only' IS NOT NULL AND request -> 'from_copy' IS NULL FROM archive_jobs
		WHERE `+jobsql.Transfer+` AND target_daemon_no = ? AND request ->> 'resource_id' = ? ORDER BY job_no DESC LIMIT 1`,
		targetNo, resourceID).Scan(&onlyAdded))
	return onlyAdded, err
}

// selectRenamedAt reads when a folder last got another name, up to a time; zero if it has not.
func selectRenamedAt(tx store.Reader, daemonNo int64, resourceID string, by time.Time) (at time.Time, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT created_at FROM archive_jobs WHERE `+jobsql.Adopt+` AND committed = 1 AND target_daemon_no = ?
		AND request -> 'rename_to' IS NOT NULL AND request ->> 'resource_id' = ? AND created_at <= ? ORDER BY job_no DESC LIMIT 1`,
		daemonNo, resourceID, by).Scan(&at))
	return at, err
}

// selectRenames reads the renames of copies, the newest first.
func selectRenames(tx store.Reader) ([]rename, error) {
	return store.All(tx, func(row *store.Row) (r rename, err error) {
		err = row.Scan(&r.folder.daemonNo, &r.folder.resource, &r.from, &r.to)
		return r, err
	}, `SELECT target_daemon_no, request ->> 'resource_id', title, request ->> 'rename_to' FROM archive_jobs
		WHERE `+jobsql.Adopt+` AND committed = 1 AND target_daemon_no IS NOT NULL AND request -> 'rename_to' IS NOT NULL ORDER BY job_no DESC`)
}

// selectDeletedFolders leaves out those that live on in a folder which no policy selects, and those whose replacement is held.
func selectDeletedFolders(tx store.Reader) (map[place]deletedFolder, error) {
	all := map[place]deletedFolder{}
	return all, store.Each(tx, func(row *store.Row) error {
		var at place
		var d deletedFolder
		err := row.Scan(&at.daemonNo, &at.resource, &d.noticedAt)
		all[at] = d
		return err
	}, `SELECT d.daemon_no, k.resource_id, max(k.missing_at) FROM archive_policy_content k CROSS JOIN archive_policies p USING (batch_no)
		CROSS JOIN daemons d ON d.id = unhex(p.rule ->> 'source', '-') GROUP BY 1, 2 HAVING min(k.fate = 'deleted' AND k.successor = '' AND NOT EXISTS (
			SELECT 1 FROM archive_held_changes h WHERE h.batch_no = k.batch_no AND h.resource_id = k.resource_id AND NOT h.approved))`)
}
