package inventory

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const requestSelect = `SELECT r.request_no, r.id, d.daemon_no, d.id, r.scope, r.purpose, r.query, r.state, r.faults, r.restarts, r.error,
		r.created_at, r.first_query, r.state_epoch, coalesce(r.revision, 0), r.entries, r.last_index, r.content_revision, r.command_no,
		r.page, r.snapshot_id, r.chunks, r.page_entries, r.due_at
	FROM inventory_requests r JOIN daemons d ON d.daemon_no = r.daemon_no WHERE `

// The open requests of a daemon, and of those the ones whose query was written to a socket.
const (
	sqlOpen = `r.state = 'open' AND r.daemon_no = ` + command.NumberParam
	sqlSent = sqlOpen + ` AND EXISTS (SELECT 1 FROM daemon_deliveries v WHERE v.command_no = r.command_no)`
)

func scanRequest(row *store.Row) (r Request, err error) {
	var revision int64
	err = row.Scan(&r.No, &r.ID, &r.Daemon.No, &r.Daemon.ID, &r.Scope, &r.Purpose, archive.Column(&r.Query), &r.State, &r.Faults, &r.Restarts,
		archive.Column(&r.Error), &r.CreatedAt, &r.FirstQuery, &r.Epoch, &revision, &r.Entries, &r.LastIndex, &r.ContentRevision, &r.CommandNo,
		&r.Page, &r.Snapshot, &r.Chunks, &r.PageEntries, &r.DueAt)
	r.Revision = uint64(revision)
	return r, err
}

func selectRequest(tx store.Reader, no int64) (Request, error) {
	return scanRequest(tx.QueryRow(requestSelect+`r.request_no = ?`, no))
}

// requestOfQuery returns the open request that waits for the daemon's answer to the query.
func requestOfQuery(tx store.Reader, daemonNo int64, id uuid.UUID) (Request, bool, error) {
	r, err := scanRequest(tx.QueryRow(requestSelect+sqlOpen+` AND r.command_no = (SELECT command_no FROM daemon_commands WHERE id = ?)`,
		daemonNo, id))
	ok, err := store.Found(err)
	return r, ok, err
}

// openRequests returns the open requests of the daemon, oldest first; daemonNo 0 means all daemons.
func openRequests(tx store.Reader, daemonNo int64) ([]Request, error) {
	if daemonNo == 0 {
		return store.All(tx, scanRequest, requestSelect+`r.state = 'open' ORDER BY r.request_no`)
	}
	return store.All(tx, scanRequest, requestSelect+sqlOpen+` ORDER BY r.request_no`, daemonNo)
}

// sentRequests returns the open requests of the daemon whose query was sent last under the generation or an earlier one.
func sentRequests(tx store.Reader, daemonNo, generation int64) ([]Request, error) {
	return store.All(tx, scanRequest, requestSelect+sqlOpen+` AND (SELECT max(v.generation) FROM daemon_deliveries v
		WHERE v.command_no = r.command_no) <= ? ORDER BY r.request_no`, daemonNo, generation)
}

func lateRequests(tx *store.Tx) ([]Request, error) {
	return store.All(tx, scanRequest, requestSelect+`r.state = 'open' AND r.due_at <= ?`, tx.Now())
}

// firstDue is the earliest time-out; zero when there is none.
func firstDue(tx store.Reader) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT min(due_at) FROM inventory_requests INDEXED BY inventory_requests_open WHERE state = 'open'`)
}

func countOpenRequests(tx store.Reader, daemonNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM inventory_requests r WHERE `+sqlOpen, daemonNo)
}

func countSentRequests(tx store.Reader, daemonNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM inventory_requests r WHERE `+sqlSent, daemonNo)
}

func insertRequest(tx *store.Tx, r *Request) error {
	res, err := tx.Exec(`INSERT INTO inventory_requests (id, daemon_no, scope, purpose, query, state, created_at)
		VALUES (?, ?, ?, ?, ?, ?, ?)`, r.ID, r.Daemon.No, int32(r.Scope), int32(r.Purpose), archive.Column(&r.Query), string(r.State), r.CreatedAt)
	r.No = res.LastInsertID()
	return err
}

func updateRequest(tx *store.Tx, r *Request) error {
	return tx.Do(`UPDATE inventory_requests SET state = ?1, finished_at = iif(?1 = 'open', NULL, ?2), faults = ?, restarts = ?, error = ?,
			first_query = ?, state_epoch = ?, revision = ?, entries = ?, last_index = ?, content_revision = ?, command_no = ?, page = ?,
			snapshot_id = ?, chunks = ?, page_entries = ?, due_at = ?
		WHERE request_no = ?`, string(r.State), tx.Now(), r.Faults, r.Restarts, archive.Column(&r.Error),
		r.FirstQuery, store.IDOrNull(r.Epoch), int64(r.Revision), r.Entries, r.LastIndex, r.ContentRevision, r.CommandNo, r.Page,
		store.IDOrNull(r.Snapshot), r.Chunks, r.PageEntries, r.DueAt, r.No)
}

// stageChunk stores the chunk that the request has just accepted.
func stageChunk(tx *store.Tx, r *Request, generation int64, c *pb.InventoryChunk) error {
	chunk, err := packChunk(c)
	if err != nil {
		return err
	}
	return tx.Do(`INSERT INTO inventory_staging (request_no, query_no, chunk_index, daemon_no, generation, snapshot_id,
			entries, last_index, chunk) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`, r.No, r.CommandNo, r.Chunks-1, r.Daemon.No,
		generation, r.Snapshot, entriesOf(c), r.LastIndex, chunk)
}

func dropStaged(tx *store.Tx, requestNo int64) error {
	return tx.Do(`DELETE FROM inventory_staging WHERE request_no = ?`, requestNo)
}

func queryChunk(tx store.Reader, where string, args ...any) (*pb.InventoryChunk, bool, error) {
	var stored []byte
	if ok, err := store.Found(tx.QueryRow(`SELECT chunk FROM inventory_staging WHERE `+where, args...).Scan(&stored)); !ok {
		return nil, false, err
	}
	c, err := unpackChunk(stored)
	return c, err == nil, err
}

// selectStaged returns the n-th staged chunk of the request, from 0.
func selectStaged(tx store.Reader, requestNo int64, n int) (*pb.InventoryChunk, bool, error) {
	return queryChunk(tx, `request_no = ? ORDER BY query_no, chunk_index LIMIT 1 OFFSET `+command.NumberParam, requestNo, n)
}

// treeFiles returns the files of the first chunk of a request's tree that has an index of at least from; none after the last.
func treeFiles(tx store.Reader, requestNo, from int64) ([]*pb.FileEntry, error) {
	c, _, err := queryChunk(tx, `request_no = ? AND last_index >= ? AND last_index >= 0 AND entries > 0 ORDER BY last_index LIMIT 1`,
		requestNo, from)
	return c.GetContentTree().GetFiles(), err
}

// daemonOf finds a daemon; NotFound also for one that was forgotten.
func daemonOf(tx store.Reader, id uuid.UUID) (d Daemon, err error) {
	err = tx.QueryRow(`SELECT daemon_no, id, name, online FROM daemons WHERE id = ? AND forgotten_at IS NULL`, id).
		Scan(&d.Ref.No, &d.Ref.ID, &d.Name, &d.Online)
	if fault.Is(err, fault.NotFound) {
		err = fault.New(fault.NotFound, "there is no daemon %s", id)
	}
	return d, err
}

// pruneRequests deletes up to limit ended requests that began before the time and hold no tree.
func pruneRequests(tx *store.Tx, before int64, limit int) (int64, error) {
	res, err := tx.Exec(`DELETE FROM inventory_requests WHERE request_no IN (SELECT r.request_no FROM inventory_requests r
		WHERE r.state <> 'open' AND r.created_at < ? AND NOT EXISTS (SELECT 1 FROM content_trees t WHERE t.request_no = r.request_no)
		ORDER BY r.request_no LIMIT ?)`, before, limit)
	return res.RowsAffected(), err
}

// pruneLooks deletes up to limit ended requests for the storage that began before the time, and their closed
// commands.
func pruneLooks(tx *store.Tx, before int64, limit int) (int64, error) {
	const old = `(SELECT request_no FROM inventory_requests WHERE scope = ?1 AND state <> 'open' AND created_at < ?2
		ORDER BY request_no LIMIT ?3)`
	scope := int32(pb.InventoryScope_INVENTORY_SCOPE_STORAGE)
	if err := tx.Do(`DELETE FROM daemon_commands WHERE job_no IS NULL AND state = 'closed' AND command_no IN
		(SELECT command_no FROM inventory_requests WHERE request_no IN `+old+`)`, scope, before, limit); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`DELETE FROM inventory_requests WHERE request_no IN `+old, scope, before, limit)
	return res.RowsAffected(), err
}

// forgetDaemon deletes everything of the daemon.
func forgetDaemon(tx *store.Tx, daemonNo int64) error {
	for _, table := range []string{"content_trees", "inventory_requests", "daemon_views", "daemon_resources", "daemon_storage", "daemon_storage_days"} {
		if err := tx.Do(`DELETE FROM `+table+` WHERE daemon_no = ?`, daemonNo); err != nil {
			return err
		}
	}
	return nil
}
