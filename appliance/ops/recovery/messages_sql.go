package recovery

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// RevivedMessage is a message whose deleted or replaced text is back after a restore. It holds none of that text.
type RevivedMessage struct {
	ID       uuid.UUID
	Room     string
	Position int64
	Deleted  bool      // otherwise it was edited
	At       time.Time // of the deletion or the last edit
}

// Messages compares the messages themselves, since the audit log lacks edits from a bridge and may have been pruned.
func (u Undone) Messages(ctx context.Context) (revived []RevivedMessage, err error) {
	changed, err := fromFormer(ctx, u, selectChangedMessages)
	if err != nil || len(changed) == 0 {
		return nil, err
	}
	err = store.ReadCopy(ctx, u.restored, func(tx store.Reader) error {
		deletedAt, editedAt, err := revisionColumns(tx)
		if err != nil {
			return err
		}
		query := `SELECT r.name, i.position FROM room_items i CROSS JOIN rooms r USING (room_no)
			WHERE i.id = ? AND r.deleted_at IS NULL AND ` + deletedAt + ` IS NULL AND (? OR coalesce(` + editedAt + `, 0) < ?)`
		for _, m := range changed {
			err := tx.QueryRow(query, m.ID, m.Deleted, m.At).Scan(&m.Room, &m.Position)
			if err == nil {
				revived = append(revived, m)
			} else if store.NoRowIsZero(err) != nil {
				return err
			}
		}
		return nil
	})
	return revived, err
}

// selectChangedMessages leaves out the server's edits of its own messages, which no user can repeat.
func selectChangedMessages(tx store.Reader) ([]RevivedMessage, error) {
	deletedAt, editedAt, err := revisionColumns(tx)
	if err != nil {
		return nil, err
	}
	return store.All(tx, func(row *store.Row) (m RevivedMessage, err error) {
		err = row.Scan(&m.ID, &m.Deleted, &m.At)
		return m, err
	}, `SELECT i.id, `+deletedAt+` IS NOT NULL, coalesce(`+deletedAt+`, `+editedAt+`) FROM room_items i
		WHERE `+deletedAt+` IS NOT NULL OR `+editedAt+` IS NOT NULL AND i.sender_kind = 'person' ORDER BY i.item_no`)
}

// revisionColumns returns NULLs for a database from before messages could change, since a backup is not migrated until the server starts.
func revisionColumns(tx store.Reader) (deletedAt, editedAt string, err error) {
	var exist bool
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM pragma_table_info('room_items') WHERE name = 'deleted_at')`).Scan(&exist)
	if !exist {
		return "NULL", "NULL", err
	}
	return "i.deleted_at", "i.edited_at", err
}
