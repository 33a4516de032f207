// Package brokertest stores the outcome of a broker's check, for tests that run no broker.Service.
package brokertest

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// Fail records that the project's Celery broker, which was set up a day ago, has just stopped accepting connections.
func Fail(projectNo int64) func(*store.Tx) error {
	return func(tx *store.Tx) error {
		return tx.Do(`REPLACE INTO brokers (id, project_no, engine, kind, target, sealed, layout, revision, checked_at, error, warning,
			failing_since, alerted, created_at, updated_at)
			VALUES (?1, ?2, 'celery', 'redis', 'redis://cache:6379/0', x'00', '{}', 1, ?3, 'does not accept connections', '', ?3, 0, ?4, ?4)`,
			uuid.New(), projectNo, tx.Now(), tx.Now().Add(-24*time.Hour))
	}
}

// Recover records that all brokers were read.
func Recover(tx *store.Tx) error {
	return tx.Do(`UPDATE brokers SET error = '', failing_since = NULL`)
}

// Report records a heartbeat in which the agent's health check failed. An empty text is a check that timed out.
func Report(agentNo int64, engine, text string) func(*store.Tx) error {
	return func(tx *store.Tx) error {
		return tx.Do(`REPLACE INTO broker_reports (agent_no, engine, process, error, failing_since, last_at, alerted)
			VALUES (?1, ?2, '', ?3, ?4, ?4, 0)`, agentNo, engine, text, tx.Now())
	}
}
