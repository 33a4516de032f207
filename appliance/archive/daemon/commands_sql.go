package daemon

import (
	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

const commandColumns = "command_id, job_id, payload, digest, unreadable, status, error, decided_at"

func scanCommand(row *store.Row) (StoredCommand, error) {
	var c StoredCommand
	var job uuid.NullUUID
	var detail []byte
	var status int32
	if err := row.Scan(&c.ID, &job, &c.Payload, &c.Digest, &c.Unreadable, &status, &detail, &c.DecidedAt); err != nil {
		return c, err
	}
	c.JobID, c.Status = job.UUID, pb.AckStatus(status)
	if detail != nil {
		c.Error = &pb.ErrorDetail{}
		return c, decode(detail, c.Error)
	}
	return c, nil
}

// selectCommand returns a stored command.
func selectCommand(tx store.Reader, id uuid.UUID) (StoredCommand, bool, error) {
	c, err := scanCommand(tx.QueryRow("SELECT "+commandColumns+" FROM commands WHERE command_id = ?", id))
	ok, err := store.Found(err)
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
	var detail []byte
	if c.Error != nil {
		var err error
		if detail, err = encode(c.Error); err != nil {
			return err
		}
	}
	return exec(tx, "INSERT INTO commands("+commandColumns+") VALUES(?, ?, ?, ?, ?, ?, ?, ?)",
		c.ID, store.IDOrNull(c.JobID), c.Payload, c.Digest, c.Unreadable, int64(c.Status), detail, c.DecidedAt)
}
