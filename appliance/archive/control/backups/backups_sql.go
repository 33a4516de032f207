package backups

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

func selectBackups(tx store.Reader) ([]*Backup, error) {
	return store.All(tx, func(row *store.Row) (*Backup, error) {
		b := &Backup{}
		return b, row.Scan(&b.No, &b.ID, &b.policyNo, &b.SourceRoot, &b.Replicates, &b.Upstream, &b.Target, &b.TargetRoot, store.JSON(&b.Progress))
	}, `SELECT backup_no, id, batch_no, source_root, upstream IS NOT NULL, coalesce(upstream, ''), target, target_root, progress
		FROM archive_backups ORDER BY backup_no`)
}

func insertBackup(tx *store.Tx, policyNo int64, p Pair) error {
	return tx.Do(`INSERT INTO archive_backups (id, batch_no, source_root, upstream, target, target_root) VALUES (?, ?, ?, iif(?, ?, NULL), ?, ?)`,
		uuid.New(), policyNo, p.SourceRoot, p.Replicates, p.Upstream, p.Target, p.TargetRoot)
}

func deleteBackup(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM archive_backups WHERE backup_no = ?`, no)
}

// updateProgress changes what is stored now. Its error ends the work of a backup that was removed meanwhile.
func updateProgress(tx *store.Tx, id uuid.UUID, change func(*Progress) error) (p Progress, err error) {
	if found, err := store.Found(tx.QueryRow(`SELECT progress FROM archive_backups WHERE id = ?`, id).Scan(store.JSON(&p))); !found {
		return p, cmp.Or(err, error(fault.New(fault.NotFound, "the backup was removed")))
	}
	if err := change(&p); err != nil {
		return p, err
	}
	return p, tx.Do(`UPDATE archive_backups SET progress = ? WHERE id = ?`, store.JSON(p), id)
}

func selectSnapshotNumbers(tx store.Reader, backupNo int64) ([]uint64, error) {
	return store.Column[uint64](tx, `SELECT number FROM archive_snapshots WHERE backup_no = ? ORDER BY number`, backupNo)
}

// selectSnapshotsFrom reads the rows from some before a number on, in order.
func selectSnapshotsFrom(tx store.Reader, backupNo, number int64, before int) ([]Snapshot, error) {
	return store.All(tx, func(row *store.Row) (s Snapshot, err error) {
		err = row.Scan(&s.Number, &s.At, &s.Files, &s.Bytes, &s.Lost, &s.Pinned)
		return s, err
	}, `SELECT number, taken_at, files, bytes, lost, pinned FROM archive_snapshots WHERE backup_no = ?1 AND number >= (
		SELECT min(number) FROM (SELECT number FROM archive_snapshots WHERE backup_no = ?1 AND number <= ?2 ORDER BY number DESC LIMIT ?3 + 1))
		ORDER BY number`, backupNo, number, before)
}

// putSnapshot writes nothing if the row is there already.
func putSnapshot(tx *store.Tx, backupNo int64, s Snapshot) error {
	return tx.Do(`INSERT INTO archive_snapshots (backup_no, number, taken_at, files, bytes, lost, pinned) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
		ON CONFLICT DO UPDATE SET taken_at = ?3, files = ?4, bytes = ?5, lost = ?6, pinned = ?7 WHERE taken_at <> ?3`,
		backupNo, s.Number, s.At, s.Files, s.Bytes, s.Lost, s.Pinned)
}

func deleteSnapshot(tx *store.Tx, backupNo int64, number uint64) error {
	return tx.Do(`DELETE FROM archive_snapshots WHERE backup_no = ? AND number = ?`, backupNo, int64(number))
}

// evictions are those from a backup's source that its destination has not been told of.
type evictions struct {
	evicted []*pb.EvictedFiles
	undone  []string
	through int64
}

// selectLastJob is that of those which were created before a time.
func selectLastJob(tx store.Reader, before time.Time) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(job_no), 0) FROM archive_jobs WHERE created_at < ?`, before)
}

// selectEvictions reads those that a backup's destination has not been told of.
func selectEvictions(tx store.Reader, b *Backup) (e evictions, err error) {
	if err := tx.QueryRow(`SELECT coalesce(max(job_no), 0) FROM archive_jobs`).Scan(&e.through); err != nil {
		return e, err
	}
	err = store.Each(tx, func(row *store.Row) error {
		var id uuid.UUID
		var name, resourceID string
		var isUndone bool
		switch err := row.Scan(&id, &name, &resourceID, &isUndone); {
		case err != nil:
			return err
		case isUndone:
			e.undone = append(e.undone, id.String())
		case resourceID == archive.FolderID(b.SourceRoot, name):
			e.evicted = append(e.evicted, &pb.EvictedFiles{JobId: id.String(), Path: name})
		}
		return nil
	}, `SELECT id, title, coalesce(request ->> 'resource_id', ''), undone FROM (
			SELECT job_no, id, title, request, ended_at, restore = 2 OR committed = 0 AND (`+jobsql.Failed+` OR `+jobsql.Cancelled+`) AS undone
			FROM archive_jobs WHERE `+jobsql.Evict+` AND source_daemon_no = ?1 AND request ->> 'resource_id' LIKE 'tree:%')
		WHERE iif(undone, ended_at >= ?3, job_no > ?2) ORDER BY job_no`, b.From.No, b.EvictedThrough, cmp.Or(b.Taken.At, tx.Now()).Add(-time.Minute))
	return e, err
}

// OwnNames are those of the server's machine in backups: its host name, and any under which a daemon has reported its machine ID. Clones
// share that ID, so the daemon must also have come over loopback.
func (s *Service) OwnNames(tx store.Reader) ([]string, error) {
	names := []string{archive.ThisMachine()}
	err := store.Each(tx, func(row *store.Row) error {
		var name, remote string
		var h *pb.Hardware
		err := row.Scan(&name, &remote, archive.Column(&h))
		if addr, _ := netip.ParseAddr(remote); addr.IsLoopback() && s.o.MachineDigest != "" && h.GetMachineSha256() == s.o.MachineDigest {
			names = append(names, archive.MachineOf(name))
		}
		return err
	}, `SELECT d.name, d.remote, h.hardware FROM daemons d JOIN daemon_hardware h USING (daemon_no) WHERE d.forgotten_at IS NULL`)
	return names, err
}
