package attention

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// timedOutTrigger is a command that asked another scheduler to run a schedule.
type timedOutTrigger struct {
	id       uuid.UUID
	schedule string // as that scheduler names it
	at       time.Time
	wasSent  bool
}

// A later trigger of the same schedule makes up for it.
const sqlTimedOutTriggers = `SELECT c.id, c.target_id, c.completed_at, c.dispatched_at IS NOT NULL FROM commands c INDEXED BY commands_triggers
WHERE c.project_no = ?1 AND c.action GLOB 'schedule.trigger_now*' AND c.completed_at > ?2 AND c.status = 'timeout'
AND NOT EXISTS (SELECT 1 FROM commands l INDEXED BY commands_triggers WHERE l.project_no = ?1 AND l.action GLOB 'schedule.trigger_now*'
  AND l.completed_at >= c.issued_at AND l.command_no > c.command_no AND l.status = 'completed' AND l.target_id = c.target_id
  AND l.payload ->> 'scheduler' = c.payload ->> 'scheduler')
ORDER BY c.completed_at DESC LIMIT ?3`

func selectTimedOutTriggers(tx store.Reader, projectNo int64, since time.Time, limit int) ([]timedOutTrigger, error) {
	return store.All(tx, func(row *store.Row) (t timedOutTrigger, err error) {
		err = row.Scan(&t.id, &t.schedule, &t.at, &t.wasSent)
		return t, err
	}, sqlTimedOutTriggers, projectNo, since, limit)
}
