package daemon

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

//go:embed schema.sql
var schema string

// scripts bring an older database to the schema, by the rules of package migrations.
//
//go:embed migrations
var scripts embed.FS

// applicationID marks a daemon's database file: "SgBd". The appliance refuses it, and the daemon the appliance's.
const applicationID = 0x53674264

// OpenDatabase opens or creates a daemon's database and checks its integrity; it sets the schema, migrations and
// application ID of o. A new database gets a new state epoch and stores client, or an ID of its own for uuid.Nil. Conflict when
// the file is no daemon database or belongs to another client. The caller must Close it.
func OpenDatabase(ctx context.Context, client uuid.UUID, o store.Options) (*store.DB, error) {
	migrations, err := fs.Sub(scripts, "migrations")
	if err != nil {
		return nil, err
	}
	o.Schema, o.Migrations, o.ApplicationID = schema, migrations, applicationID
	db, err := store.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := prepareDatabase(ctx, db, client); err != nil {
		_ = db.Close()
		return nil, err
	}
	return db, nil
}

// prepareDatabase checks the file and writes the identity of a new one.
func prepareDatabase(ctx context.Context, db *store.DB, client uuid.UUID) error {
	var found string
	err := db.View(ctx, func(tx store.Reader) error {
		return tx.QueryRow("SELECT quick_check FROM pragma_quick_check").Scan(&found)
	})
	if err != nil {
		return fmt.Errorf("check database %s: %w", db.Path(), err)
	}
	if found != "ok" {
		return fault.New(fault.Corrupt, "database %s is damaged: %s", db.Path(), found)
	}
	return db.Update(ctx, "daemon.identity", func(tx *store.Tx) error {
		var stored uuid.UUID
		err := tx.QueryRow("SELECT client_id FROM identity").Scan(&stored)
		switch {
		case fault.Is(err, fault.NotFound):
			if client == uuid.Nil {
				client = uuid.New()
			}
			return tx.Do("INSERT INTO identity(one, client_id, state_epoch, created_at) VALUES(1, ?, ?, ?)",
				client, uuid.New(), tx.Now())
		case err != nil:
			return err
		case client != uuid.Nil && client != stored:
			return fault.New(fault.Conflict, "database %s belongs to client %s, not to %s", db.Path(), stored, client)
		}
		return nil
	})
}

// deleteExpired deletes what is kept only to recognise repetitions: ended jobs with all that belongs to them, and
// commands without a job, from before the time; and what the store caches and nobody has used in a long time. At most
// limit jobs at a call; it reports whether there is more.
func deleteExpired(tx *store.Tx, before time.Time, limit int) (bool, error) {
	jobs, err := store.Column[uuid.UUID](tx, "SELECT job_id FROM jobs WHERE ended = 1 AND closing = 0 AND ended_at < ? ORDER BY ended_at LIMIT ?",
		before, limit)
	if err != nil {
		return false, err
	}
	for _, id := range jobs {
		for _, table := range jobTables {
			if err := tx.Do("DELETE FROM "+table+" WHERE job_id = ?", id); err != nil {
				return false, err
			}
		}
	}
	// What has no job (any more): queries, and commands for jobs that were not here. Those of routes stay with the route.
	res, err := tx.Exec(`DELETE FROM commands WHERE command_no IN (SELECT command_no FROM commands c
		WHERE c.decided_at < ? AND NOT EXISTS (SELECT 1 FROM jobs j WHERE j.job_id = c.job_id)
		AND NOT EXISTS (SELECT 1 FROM routes r WHERE r.creation_command_id = c.command_id OR r.command_id = c.command_id)
		ORDER BY command_no LIMIT ?)`, before, int64(limit)*100)
	if err != nil {
		return false, err
	}
	hashes, err := expireHashes(tx, tx.Now().Add(-keepUnused), limit*100)
	return len(jobs) == limit || res.RowsAffected() == int64(limit)*100 || hashes == int64(limit)*100, err
}
