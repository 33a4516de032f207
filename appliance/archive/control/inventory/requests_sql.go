package inventory

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/store"
)

const requestColumns = `request_no, id, daemon_no, scope, purpose, query, state, faults, restarts, first_query,
	state_epoch, coalesce(revision, 0), entries, next_page, error, created_at, finished_at`

func scanRequest(row *store.Row) (r Request, err error) {
	var (
		query, detail []byte
		epoch         uuid.NullUUID
		revision      int64
	)
	if err := row.Scan(&r.No, &r.ID, &r.DaemonNo, &r.Scope, &r.Purpose, &query, &r.State, &r.Faults, &r.Restarts, &r.FirstQuery, &epoch,
		&revision, &r.Entries, &r.NextPage, &detail, &r.CreatedAt, &r.FinishedAt); err != nil {
		return r, err
	}
	r.Epoch, r.Revision, r.Query = epoch.UUID, uint64(revision), &pb.InventoryQuery{}
	if _, err := archive.ReadStored(query, r.Query); err != nil {
		return r, err
	}
	r.Error = &pb.ErrorDetail{}
	ok, err := archive.ReadStored(detail, r.Error)
	if !ok {
		r.Error = nil
	}
	return r, err
}

func queryRequests(tx store.Reader, where string, args ...any) ([]Request, error) {
	return store.All(tx, scanRequest, `SELECT `+requestColumns+` FROM inventory_requests WHERE `+where, args...)
}

func selectRequest(tx store.Reader, no int64) (Request, bool, error) {
	q, err := scanRequest(tx.QueryRow(`SELECT `+requestColumns+` FROM inventory_requests WHERE request_no = ?`,
		no))
	ok, err := store.Found(err)
	return q, ok, err
}

// openRequests returns the open requests of the daemon, oldest first; daemonNo 0 means all daemons.
func openRequests(tx store.Reader, daemonNo int64) ([]Request, error) {
	if daemonNo == 0 {
		return queryRequests(tx, `state = 'open' ORDER BY request_no`)
	}
	return queryRequests(tx, `state = 'open' AND daemon_no = `+command.NumberParam+` ORDER BY request_no`, daemonNo)
}

func countOpenRequests(tx store.Reader, daemonNo int64) (n int, err error) {
	err = tx.QueryRow(`SELECT count(*) FROM inventory_requests WHERE state = 'open' AND daemon_no = `+command.NumberParam, daemonNo).Scan(&n)
	return n, err
}

func setFirstQuery(tx *store.Tx, r *Request) error {
	_, err := tx.Exec(`UPDATE inventory_requests SET first_query = ? WHERE request_no = ?`, r.FirstQuery, r.No)
	return err
}

func insertRequest(tx *store.Tx, r *Request) error {
	query, err := archive.Stored(r.Query)
	if err != nil {
		return err
	}
	res, err := tx.Exec(`INSERT INTO inventory_requests (id, daemon_no, scope, purpose, query, state, created_at)
		VALUES (?, ?, ?, ?, ?, ?, ?)`, r.ID, r.DaemonNo, int32(r.Scope), int32(r.Purpose), query, string(r.State), r.CreatedAt)
	r.No = res.LastInsertID()
	return err
}

func updateRequest(tx *store.Tx, r *Request) error {
	detail, err := archive.Stored(r.Error)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`UPDATE inventory_requests SET state = ?, faults = ?, restarts = ?, first_query = ?, state_epoch = ?, revision = ?, entries = ?,
		next_page = ?, error = ?, finished_at = ? WHERE request_no = ?`, string(r.State), r.Faults, r.Restarts, r.FirstQuery,
		store.IDOrNull(r.Epoch), int64(r.Revision), r.Entries, r.NextPage, detail, r.FinishedAt, r.No)
	return err
}

// The command is joined by its number: a query without its command is not found.
const querySelect = `SELECT q.query_no, q.id, q.request_no, q.daemon_no, q.command_no, c.id, q.page, q.state,
		q.generation, q.snapshot_id, q.revision, q.chunks, q.entries, q.last_index, q.content_revision, q.after_index,
		q.after_revision, q.created_at
	FROM inventory_queries q JOIN daemon_commands c ON c.command_no = q.command_no WHERE `

func scanQuery(row *store.Row) (q Query, err error) {
	var (
		snapshot uuid.NullUUID
		revision int64
	)
	err = row.Scan(&q.No, &q.ID, &q.RequestNo, &q.DaemonNo, &q.CommandNo, &q.CommandID, &q.Page, &q.State, &q.Generation,
		&snapshot, &revision, &q.Chunks, &q.Entries, &q.LastIndex, &q.ContentRevision, &q.AfterIndex, &q.AfterRevision,
		&q.CreatedAt)
	q.Snapshot, q.Revision = snapshot.UUID, uint64(revision)
	return q, err
}

func oneQuery(tx store.Reader, where string, args ...any) (Query, bool, error) {
	q, err := scanQuery(tx.QueryRow(querySelect+where, args...))
	ok, err := store.Found(err)
	return q, ok, err
}

func selectQuery(tx store.Reader, id uuid.UUID) (Query, bool, error) {
	return oneQuery(tx, `q.id = ?`, id)
}

func queryByNo(tx store.Reader, no int64) (Query, bool, error) {
	return oneQuery(tx, `q.query_no = ?`, no)
}

func queryOfCommand(tx store.Reader, commandNo int64) (Query, bool, error) {
	return oneQuery(tx, `q.command_no = ?`, commandNo)
}

// openQuery returns the open query of the request.
func openQuery(tx store.Reader, requestNo int64) (Query, bool, error) {
	return oneQuery(tx, `q.request_no = ? AND q.state = 'open' ORDER BY q.query_no DESC LIMIT 1`, requestNo)
}

const sqlSentQueries = `SELECT query_no, sent FROM (SELECT q.query_no, (SELECT max(d.generation) FROM daemon_deliveries d
		WHERE d.command_no = q.command_no) AS sent
	FROM inventory_queries q WHERE q.state = 'open' AND q.daemon_no = ` + command.NumberParam + `) WHERE sent IS NOT NULL ORDER BY query_no`

// sentQueries returns the open queries of the daemon whose command was written to a socket, oldest first,
// with the highest generation of those sockets.
func sentQueries(tx store.Reader, daemonNo int64) ([]Sent, error) {
	var out []Sent
	err := store.Each(tx, func(row *store.Row) error {
		var s Sent
		if err := row.Scan(&s.No, &s.SentGeneration); err != nil {
			return err
		}
		out = append(out, s)
		return nil
	}, sqlSentQueries, daemonNo)
	if err != nil {
		return nil, err
	}
	for i := range out {
		q, _, err := queryByNo(tx, out[i].No)
		if err != nil {
			return nil, err
		}
		out[i].Query = q
	}
	return out, nil
}

// querySlot returns whether the command's query is open, and how many other open ones of its daemon were written to a socket.
// One that was written before has its slot, and none is counted.
func querySlot(tx store.Reader, commandNo int64) (open bool, taken int, err error) {
	open, err = store.Found(tx.QueryRow(`SELECT CASE WHEN EXISTS (SELECT 1 FROM daemon_deliveries d WHERE d.command_no = q.command_no) THEN 0
			ELSE (SELECT count(*) FROM inventory_queries o WHERE o.state = 'open' AND o.daemon_no = q.daemon_no
				AND EXISTS (SELECT 1 FROM daemon_deliveries d WHERE d.command_no = o.command_no)) END
		FROM inventory_queries q WHERE q.command_no = ? AND q.state = 'open'`, commandNo).Scan(&taken))
	return open, taken, err
}

// queryUnanswered returns the open query of the command, if no part of its answer has come.
func queryUnanswered(tx store.Reader, commandNo int64) (queryNo int64, ok bool, err error) {
	ok, err = store.Found(tx.QueryRow(`SELECT query_no FROM inventory_queries WHERE command_no = ? AND state = 'open' AND chunks = 0`,
		commandNo).Scan(&queryNo))
	return queryNo, ok, err
}

func insertQuery(tx *store.Tx, q *Query) error {
	res, err := tx.Exec(`INSERT INTO inventory_queries (id, request_no, daemon_no, command_no, page, state, last_index,
			content_revision, after_index, after_revision, created_at)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`, q.ID, q.RequestNo, q.DaemonNo, q.CommandNo, q.Page, string(q.State), q.LastIndex,
		q.ContentRevision, q.AfterIndex, q.AfterRevision, q.CreatedAt)
	q.No = res.LastInsertID()
	return err
}

func updateQuery(tx *store.Tx, q *Query) error {
	var finished time.Time
	if q.State != Open {
		finished = tx.Now()
	}
	_, err := tx.Exec(`UPDATE inventory_queries SET state = ?, generation = ?, snapshot_id = ?, revision = ?, chunks = ?, entries = ?,
		last_index = ?, content_revision = ?, finished_at = ? WHERE query_no = ?`, string(q.State), q.Generation,
		store.IDOrNull(q.Snapshot), int64(q.Revision), q.Chunks, q.Entries, q.LastIndex,
		q.ContentRevision, finished, q.No)
	return err
}

// endQueries marks the open queries of the request as failed.
func endQueries(tx *store.Tx, requestNo int64) error {
	_, err := tx.Exec(`UPDATE inventory_queries SET state = 'failed', finished_at = ? WHERE request_no = ? AND state = 'open'`,
		tx.Now(), requestNo)
	return err
}

func stageChunk(tx *store.Tx, s *Staged) error {
	_, err := tx.Exec(`INSERT INTO inventory_staging (request_no, query_no, chunk_index, daemon_no, generation, snapshot_id,
			entries, last_index, chunk) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`, s.RequestNo, s.QueryNo, s.ChunkIndex, s.DaemonNo,
		s.Generation, s.Snapshot, s.Entries, s.LastIndex, s.Chunk)
	return err
}

// dropStaged deletes the staged chunks of one query, or of the whole request when queryNo is 0.
func dropStaged(tx *store.Tx, requestNo, queryNo int64) error {
	if queryNo == 0 {
		_, err := tx.Exec(`DELETE FROM inventory_staging WHERE request_no = ?`, requestNo)
		return err
	}
	_, err := tx.Exec(`DELETE FROM inventory_staging WHERE request_no = ? AND query_no = ?`, requestNo, queryNo)
	return err
}

// selectStaged returns the staged chunks of the request in order, from the n-th (from 0), up to limit.
func selectStaged(tx store.Reader, requestNo int64, n, limit int) ([][]byte, error) {
	return store.Column[[]byte](tx, `SELECT chunk FROM inventory_staging WHERE request_no = ? ORDER BY query_no, chunk_index
		LIMIT `+command.NumberParam+` OFFSET `+command.NumberParam,
		requestNo, limit, n)
}

// treeChunks returns up to limit chunks of the tree that the request fetched, those with files of an index
// of at least from, in order.
// Chunks without files are not among those of a tree that is read.
func treeChunks(tx store.Reader, requestNo, from int64, limit int) ([][]byte, error) {
	return store.Column[[]byte](tx, `SELECT chunk FROM inventory_staging WHERE request_no = ? AND last_index >= ? AND last_index >= 0 AND entries > 0
		ORDER BY last_index LIMIT `+command.NumberParam, requestNo, from, limit)
}

func selectDaemon(tx store.Reader, id uuid.UUID) (Daemon, bool, error) {
	return queryDaemon(tx, `id = ? AND forgotten_at IS NULL`, id)
}

func daemonByNo(tx store.Reader, no int64) (Daemon, bool, error) {
	return queryDaemon(tx, `daemon_no = ?`, no)
}

func queryDaemon(tx store.Reader, where string, arg any) (d Daemon, ok bool, err error) {
	err = tx.QueryRow(`SELECT daemon_no, id, name, online FROM daemons WHERE `+where, arg).
		Scan(&d.Ref.No, &d.Ref.ID, &d.Name, &d.Online)
	ok, err = store.Found(err)
	return d, ok, err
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
	if _, err := tx.Exec(`DELETE FROM daemon_commands WHERE job_no IS NULL AND state = 'closed' AND command_no IN
		(SELECT command_no FROM inventory_queries WHERE request_no IN `+old+`)`, scope, before, limit); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`DELETE FROM inventory_requests WHERE request_no IN `+old, scope, before, limit)
	return res.RowsAffected(), err
}

// forgetDaemon deletes everything of the daemon.
func forgetDaemon(tx *store.Tx, daemonNo int64) error {
	for _, table := range []string{"content_trees", "inventory_requests", "daemon_views", "daemon_resources", "daemon_storage", "daemon_storage_days"} {
		if _, err := tx.Exec(`DELETE FROM `+table+` WHERE daemon_no = ?`, daemonNo); err != nil {
			return err
		}
	}
	return nil
}
