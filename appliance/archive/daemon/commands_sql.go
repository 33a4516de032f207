package daemon

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

const commandColumns = "command_id, job_id, payload, digest, unreadable, status, error, decided_at"

// selectCommand returns a stored command.
func selectCommand(tx store.Reader, id uuid.UUID) (StoredCommand, bool, error) {
	var c StoredCommand
	var job uuid.NullUUID
	ok, err := store.Found(tx.QueryRow("SELECT "+commandColumns+" FROM commands WHERE command_id = ?", id).
		Scan(&c.ID, &job, &c.Payload, &c.Digest, &c.Unreadable, &c.Status, archive.Column(&c.Error), &c.DecidedAt))
	c.JobID = job.UUID
	return c, ok, err
}

// commandRecords returns the commands of the job in the order of their arrival, as a snapshot tells them.
func commandRecords(tx store.Reader, job uuid.UUID) ([]*pb.CommandRecord, error) {
	return store.All(tx, func(row *store.Row) (*pb.CommandRecord, error) {
		var id uuid.UUID
		r := &pb.CommandRecord{}
		err := row.Scan(&id, &r.PayloadSha256, &r.Status, &r.LeaseState, &r.Step)
		r.CommandId = id.String()
		return r, err
	}, `SELECT command_id, digest, status, coalesce(state, ?), coalesce(step, 0) FROM commands LEFT JOIN leases USING (command_id, job_id)
		WHERE commands.job_id = ? ORDER BY command_no`, pb.LeaseState_LEASE_STATE_NONE, job)
}

// insertCommand stores a decided command.
func insertCommand(tx *store.Tx, c StoredCommand) error {
	return tx.Do("INSERT INTO commands("+commandColumns+") VALUES(?, ?, ?, ?, ?, ?, ?, ?)",
		c.ID, store.IDOrNull(c.JobID), c.Payload, c.Digest, c.Unreadable, int64(c.Status), archive.Column(&c.Error), c.DecidedAt)
}
