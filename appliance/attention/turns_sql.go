package attention

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

type agentLoop struct {
	id            uuid.UUID
	name          string
	turns         int64
	since, lastAt time.Time
	paused        bool
}

const sqlAgentLoops = `SELECT id, name, turns, turns_since, last_turn_at, turns_paused FROM rooms r
WHERE turns_since > 0 AND (turns_paused OR turns >= ? AND last_turn_at > ?) AND archived_at IS NULL AND deleted_at IS NULL
AND ` + room.MessagesReadableSQL + ` ORDER BY turns_since DESC`

// selectAgentLoops looks only at rooms whose messages the actor may read.
func selectAgentLoops(tx store.Reader, by room.Actor) ([]agentLoop, error) {
	return store.All(tx, func(row *store.Row) (r agentLoop, err error) {
		err = row.Scan(&r.id, &r.name, &r.turns, &r.since, &r.lastAt, &r.paused)
		return r, err
	}, sqlAgentLoops, manyTurns, tx.Now().Add(-overFor), by.PublicOnly, by.Admin, by.No)
}
