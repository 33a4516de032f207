package store

import (
	"context"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
)

// Offsets in the headers of https://sqlite.org/fileformat2.html.
const (
	applicationIDOffset = 68 // in the database
	formerPagesOffset   = 16 // in the rollback journal: the database's size before the transaction
)

// rollBackJournal undoes a transaction that was interrupted before the file was in WAL mode, as a new or restored one is not yet.
// Until then SQLite refuses every read-only connection. Another program's database is left alone. The caller holds the lock.
func rollBackJournal(ctx context.Context, file string, id uint32) error {
	formerPages, found := readUint32(file+"-journal", formerPagesOffset)
	if !found {
		return nil
	}
	app, _ := readUint32(file, applicationIDOffset)
	wasEmpty := app == 0 && formerPages <= 1
	if app != id && !wasEmpty {
		return nil
	}
	db, err := sql.Open("sqlite", dsnPlain(file))
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, "PRAGMA user_version") // any read rolls back
	if err := errors.Join(mapError(err), db.Close()); err != nil {
		return fmt.Errorf("roll back %s-journal: %w", file, err)
	}
	return nil
}

func readUint32(path string, offset int64) (n uint32, found bool) {
	f, err := os.Open(path)
	if err != nil {
		return 0, false
	}
	defer func() { _ = f.Close() }()
	var field [4]byte
	_, err = f.ReadAt(field[:], offset)
	return binary.BigEndian.Uint32(field[:]), err == nil
}
