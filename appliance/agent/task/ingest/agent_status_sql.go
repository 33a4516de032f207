package ingest

import (
	"time"

	"signalbox/appliance/agent"
	"signalbox/store"
)

const sqlAddAgentStatus = `INSERT INTO agent_status (agent_no, captured_at, received_at, payload) VALUES (?, ?, ?, ?)`

// addAgentStatus appends the redacted JSON of an agent_status frame (agents D.3) to the history of an agent. Of equal samples that wait
// in memory, only the newest is stored.
func addAgentStatus(tx *store.Tx, agentNo int64, capturedAt time.Time, payload string, equal statusIdentity) error {
	return tx.ExecLazily(equal, sqlAddAgentStatus, agentNo, capturedAt.UnixMicro(), tx.Now().UnixMicro(), payload)
}

const sqlSetTelemetryLoss = `INSERT INTO telemetry_losses (agent_no, buffer_id, runtime_id, payload, first_at, updated_at)
VALUES (?1, ?2, ?3, ?4, ?5, ?5)
ON CONFLICT (agent_no, buffer_id, runtime_id) DO UPDATE SET payload = excluded.payload, updated_at = excluded.updated_at
WHERE payload <> excluded.payload`

// setTelemetryLoss keeps the newest figures of a buffer and runtime. Unchanged figures, as most heartbeats bring, write
// nothing.
func setTelemetryLoss(tx *store.Tx, agentNo int64, l *TelemetryLoss) error {
	return tx.Do(sqlSetTelemetryLoss, agentNo, l.BufferID, l.RuntimeID, l.Payload, tx.Now().UnixMicro())
}

const sqlPeerStanding = `SELECT a.revoked_at IS NOT NULL, a.state = 'online', ` + agent.SQLLastSeen + `, p.is_active
FROM agents a JOIN projects p ON p.project_no = a.project_no WHERE a.agent_no = ?`

// peerStanding reads the standing of an agent; NotFound when there is no such agent.
func peerStanding(tx store.Reader, agentNo int64) (PeerStanding, error) {
	var s PeerStanding
	var active bool
	err := tx.QueryRow(sqlPeerStanding, agentNo).Scan(&s.Revoked, &s.Online, &s.LastSeenAt, &active)
	s.Archived = !active
	return s, err
}

var peerStillOnline = store.NewRefresher("agents", "last_seen_at", `agent_no = ?2 AND revoked_at IS NULL AND state = 'online'`, "updated_at")

const sqlPeerBack = `UPDATE agents SET last_seen_at = ?1, state = 'online', offline_since = NULL, updated_at = ?1
WHERE agent_no = ?2 AND revoked_at IS NULL`

// peerSeen sets the agent online, and seen now.
func peerSeen(tx *store.Tx, agentNo int64) error {
	wasOnline, err := tx.Refresh(peerStillOnline, tx.Now(), agentNo)
	if err == nil && !wasOnline {
		_, err = tx.Exec(sqlPeerBack, tx.Now(), agentNo)
	}
	return err
}

var slotStillOnline = store.NewRefresher("agent_workers", "last_seen_at", `agent_no = ?2 AND worker_id = ?3 AND state = 'online'`, "updated_at")

const sqlSlotBack = `UPDATE agent_workers SET last_seen_at = ?1, state = 'online', end_reason = NULL, updated_at = ?1
WHERE agent_no = ?2 AND worker_id = ?3`

// peerWorkerSeen does the same for the row of a worker slot; an unknown slot changes nothing.
func peerWorkerSeen(tx *store.Tx, agentNo int64, workerID string) error {
	wasOnline, err := tx.Refresh(slotStillOnline, tx.Now(), agentNo, workerID)
	if err == nil && !wasOnline {
		_, err = tx.Exec(sqlSlotBack, tx.Now(), agentNo, workerID)
	}
	return err
}
