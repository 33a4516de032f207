package recovery

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"signalbox/store"
)

// Revived is a user or credential that had been shut out, and that works again after a restore.
type Revived struct {
	Kind string
	ID   uuid.UUID
	Name string
}

// revocable has only columns that every released schema has, since a backup is not migrated until the server starts.
var revocable = []struct{ kind, table, name, endedAt string }{
	{"user", "people", "email", "disabled_at"},
	{"api_key", "api_keys", "name", "revoked_at"},
	{"agent", "agents", "name", "revoked_at"},
	{"registration_key", "registration_keys", "label", "revoked_at"},
}

// RevivedBy compares a restored database with the one that it has replaced.
func RevivedBy(ctx context.Context, r store.Restored) ([]Revived, error) {
	before, err := readRevocable(ctx, r.Kept, "IS NOT NULL")
	if err != nil {
		return nil, err
	}
	ended := map[uuid.UUID]bool{}
	for _, one := range before {
		ended[one.ID] = true
	}
	working, err := readRevocable(ctx, r.Path, "IS NULL")
	revived := []Revived{}
	for _, one := range working {
		if ended[one.ID] {
			revived = append(revived, one)
		}
	}
	return revived, err
}

func readRevocable(ctx context.Context, path, test string) (all []Revived, err error) {
	err = store.ReadCopy(ctx, path, func(tx store.Reader) error {
		for _, of := range revocable {
			list, err := store.All(tx, func(row *store.Row) (Revived, error) {
				one := Revived{Kind: of.kind}
				err := row.Scan(&one.ID, &one.Name)
				return one, err
			}, fmt.Sprintf(`SELECT id, %s FROM %s WHERE %s %s ORDER BY 2`, of.name, of.table, of.endedAt, test))
			if err != nil {
				return err
			}
			all = append(all, list...)
		}
		return nil
	})
	return all, err
}
