package agent

import (
	"cmp"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/store"
)

// SQLLastSeen reads when agent a was last seen, which heartbeats refresh in memory; see store.Refresher.
const SQLLastSeen = `latest('agents.last_seen_at', a.agent_no, a.last_seen_at)`

const agentColumns = `a.agent_no, a.id, a.project_no, p.id, a.name, a.protocol_version, a.framework_adapter,
	a.engine_adapters, a.scheduler_adapters, a.capabilities, a.state, a.host, coalesce(a.agent_version, ''),
	a.runtime_features, ` + SQLLastSeen + `, a.last_connect_at, a.revoked_at, a.created_at`

const FromAgents = ` FROM agents a JOIN projects p ON p.project_no = a.project_no`

// inActiveProject holds for agents that may take part; the table is named agents.
const inActiveProject = ` AND agents.revoked_at IS NULL AND EXISTS
	(SELECT 1 FROM projects p WHERE p.project_no = agents.project_no AND p.is_active = 1)`

// scanAgent reads agentColumns, and the columns after them into more.
func scanAgent(row *store.Row, more ...any) (a Agent, err error) {
	var raw struct {
		engines, schedulers, caps string
		features                  *string
		seen, connect, revoked    time.Time
	}
	err = row.Scan(append([]any{&a.No, &a.ID, &a.ProjectNo, &a.ProjectID, &a.Name, &a.ProtocolVersion, &a.FrameworkAdapter,
		&raw.engines, &raw.schedulers, &raw.caps, &a.State, &a.Host, &a.AgentVersion,
		&raw.features, &raw.seen, &raw.connect, &raw.revoked, &a.CreatedAt}, more...)...)
	if err == nil && raw.features != nil {
		err = store.FromJSON(*raw.features, &a.RuntimeFeatures)
	}
	if err != nil {
		return Agent{}, err
	}
	a.LastSeenAt, a.LastConnectAt, a.RevokedAt = store.TimeOrNil(raw.seen), store.TimeOrNil(raw.connect), store.TimeOrNil(raw.revoked)
	err = cmp.Or(store.FromJSON(raw.engines, &a.EngineAdapters), store.FromJSON(raw.schedulers, &a.SchedulerAdapters),
		store.FromJSON(raw.caps, &a.Capabilities))
	return a, err
}

func queryAgents(tx store.Reader, query string, args ...any) ([]Agent, error) {
	return store.List(tx, func(row *store.Row) (Agent, error) { return scanAgent(row) }, query, args...)
}

// agentByTokenHash finds an agent, also a revoked one, and its project.
func agentByTokenHash(tx store.Reader, hash string) (Agent, access.Project, error) {
	var p access.ProjectRow
	row := tx.QueryRow(`SELECT `+agentColumns+`, `+access.ProjectColumns+FromAgents+` WHERE a.token_hash = ?`, hash)
	found, err := scanAgent(row, p.Dest()...)
	if err != nil {
		return Agent{}, access.Project{}, err
	}
	project, err := p.Project()
	return found, project, err
}

// AgentByID finds an agent of the project, also when it is revoked.
func AgentByID(tx store.Reader, projectNo int64, id uuid.UUID) (Agent, error) {
	return scanAgent(tx.QueryRow(`SELECT `+agentColumns+FromAgents+` WHERE a.id = ? AND a.project_no = ?`, id, projectNo))
}

// agentNameTaken reports whether a live agent of the project has the name.
func agentNameTaken(tx store.Reader, projectNo int64, name string) (taken bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM agents WHERE project_no = ? AND name = ? AND revoked_at IS NULL)`,
		projectNo, name)
}

// ListAgents returns the agents of the project by name.
func ListAgents(tx store.Reader, projectNo int64, includeRevoked bool) ([]Agent, error) {
	if includeRevoked {
		return queryAgents(tx, `SELECT `+agentColumns+FromAgents+
			` WHERE a.project_no = ? AND NOT a.is_stream ORDER BY a.name, a.agent_no`, projectNo)
	}
	return queryAgents(tx, `SELECT `+agentColumns+FromAgents+
		` WHERE a.project_no = ? AND a.revoked_at IS NULL ORDER BY a.name`, projectNo)
}

// countAgents counts the live agents of all projects.
func countAgents(tx store.Reader) (c AgentCounts, err error) {
	err = tx.QueryRow(`SELECT coalesce(sum(state = 'online'), 0), count(*) FROM agents WHERE revoked_at IS NULL`).
		Scan(&c.Online, &c.Total)
	return c, err
}

// liveAgentNos returns the numbers of the project's live agents.
func liveAgentNos(tx store.Reader, projectNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT agent_no FROM agents WHERE project_no = ? AND revoked_at IS NULL`, projectNo)
}

// agentIDsBetween returns ids of the project's live agents in [from, to], at most limit.
func agentIDsBetween(tx store.Reader, projectNo int64, from, to uuid.UUID, limit int) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM agents WHERE id BETWEEN ? AND ? AND project_no = ? AND revoked_at IS NULL
		ORDER BY id LIMIT ?`, from, to, projectNo, limit)
}

// agentIDsNamed returns the id of the project's live agent of the name, if there is one.
func agentIDsNamed(tx store.Reader, projectNo int64, name string) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM agents WHERE project_no = ? AND name = ? AND revoked_at IS NULL`, projectNo, name)
}

// agentAccess reports whether the agent is revoked and whether its project is active.
func agentAccess(tx store.Reader, agentNo int64) (a AgentAccess, err error) {
	err = tx.QueryRow(`SELECT a.id, p.id, a.revoked_at IS NOT NULL, p.is_active`+FromAgents+` WHERE a.agent_no = ?`, agentNo).
		Scan(&a.ID, &a.ProjectID, &a.Revoked, &a.ProjectActive)
	return a, err
}

// agentSamples returns the newest status samples of the agent, newest first.
func agentSamples(tx store.Reader, agentNo int64, limit int) ([]AgentSample, error) {
	return store.List(tx, func(row *store.Row) (s AgentSample, err error) {
		err = row.Scan(&s.CapturedAt, &s.ReceivedAt, &s.Payload)
		return s, err
	}, `SELECT captured_at, received_at, payload FROM agent_status WHERE agent_no = ?
		ORDER BY status_no DESC LIMIT ?`, agentNo, limit)
}

// silentAgents returns how many online agents were last heard before the time, or are said to be heard in the future,
// which only a clock that was set back explains; it counts no further than limit.
func silentAgents(tx store.Reader, before time.Time, limit int) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM (SELECT 1 FROM agents a WHERE state = 'online'
		AND `+SQLLastSeen+` NOT BETWEEN ? AND ? LIMIT ?)`, before, tx.Now(), limit)
}

// staleAgents returns live agents that have been offline since before the time, at most limit.
func staleAgents(tx store.Reader, offlineBefore time.Time, limit int) ([]Agent, error) {
	return queryAgents(tx, `SELECT `+agentColumns+FromAgents+` WHERE a.state = 'offline' AND a.offline_since < ?
		AND a.revoked_at IS NULL ORDER BY a.agent_no LIMIT ?`, offlineBefore, limit)
}

// InsertAgent stores a minted agent and returns its number.
func InsertAgent(tx *store.Tx, a Agent, tokenHash string) (int64, error) {
	res, err := tx.Exec(`INSERT INTO agents (id, project_no, name, token_hash, protocol_version, framework_adapter,
		engine_adapters, scheduler_adapters, capabilities, state, host, created_at, updated_at)
		VALUES (?,?,?,?,?,?,'[]','[]','{}',?,?,?,?)`,
		a.ID, a.ProjectNo, a.Name, tokenHash, a.ProtocolVersion, a.FrameworkAdapter, string(a.State), string(a.Host),
		a.CreatedAt, a.CreatedAt)
	return res.LastInsertID(), err
}

// RevokeAgent revokes a live agent, ends its presence, and reports whether it was live.
func RevokeAgent(tx *store.Tx, agentNo int64) (bool, error) {
	now := tx.Now()
	res, err := tx.Exec(`UPDATE agents SET revoked_at = ?, updated_at = ?,
		offline_since = CASE state WHEN 'online' THEN ? ELSE offline_since END,
		state = CASE state WHEN 'online' THEN 'offline' ELSE state END
		WHERE agent_no = ? AND revoked_at IS NULL`, now, now, now, agentNo)
	if err != nil || res.RowsAffected() == 0 {
		return false, err
	}
	err = tx.Do(`UPDATE agent_workers SET state = 'offline', end_reason = 'revoked', updated_at = ?
		WHERE agent_no = ? AND (state = 'online' OR end_reason = 'server_restart')`, now, agentNo)
	return true, err
}

// setAgentOnline stores a hello of a live agent of an active project and reports whether there is one.
func setAgentOnline(tx *store.Tx, agentNo int64, h Hello) (bool, error) {
	features, err := access.JSONList(h.RuntimeFeatures)
	if err != nil {
		return false, err
	}
	host := "{}"
	if len(h.Host) > 0 {
		host = string(h.Host)
	}
	now := tx.Now()
	res, err := tx.Exec(`UPDATE agents SET state = 'online', offline_since = NULL, last_connect_at = ?, last_seen_at = ?,
		protocol_version = ?, framework_adapter = ?, host = ?, agent_version = ?, runtime_features = ?, updated_at = ?
		WHERE agent_no = ?`+inActiveProject, now, now, h.ProtocolVersion, h.Framework, host, h.AgentVersion, features, now, agentNo)
	if err != nil || res.RowsAffected() == 0 {
		return false, err
	}
	return true, setInventory(tx, agentNo, Inventory{h.Engines, h.Schedulers, h.Capabilities})
}

func setInventory(tx *store.Tx, agentNo int64, i Inventory) error {
	engines, err := access.JSONList(i.Engines)
	if err != nil {
		return err
	}
	schedulers, err := access.JSONList(i.Schedulers)
	if err != nil {
		return err
	}
	caps := "{}"
	if i.Capabilities != nil {
		if caps, err = store.JSONText(i.Capabilities); err != nil {
			return err
		}
	}
	return tx.Do(`UPDATE agents SET engine_adapters = ?, scheduler_adapters = ?, capabilities = ?, updated_at = ? WHERE agent_no = ?`,
		engines, schedulers, caps, tx.Now(), agentNo)
}

// setAgentOffline ends an agent's presence unless its last connection is another than that of connectedAt.
func setAgentOffline(tx *store.Tx, agentNo int64, connectedAt time.Time) error {
	return tx.Do(`UPDATE agents SET state = 'offline', offline_since = ?, updated_at = ?
		WHERE agent_no = ? AND state <> 'offline' AND last_connect_at = ?`, tx.Now(), tx.Now(), agentNo, connectedAt)
}

var stillOnline = store.NewRefresher("agents", "last_seen_at", `agent_no = ?2 AND state = 'online'`+inActiveProject)

// touchAgent records that a live agent of an active project was heard now, and reports whether that brought it online.
func touchAgent(tx *store.Tx, agentNo int64) (promoted bool, err error) {
	if wasOnline, err := tx.Refresh(stillOnline, tx.Now(), agentNo); err != nil || wasOnline {
		return false, err
	}
	res, err := tx.Exec(`UPDATE agents SET state = 'online', offline_since = NULL,
		last_seen_at = ? WHERE agent_no = ?`+inActiveProject, tx.Now(), agentNo)
	return res.RowsAffected() > 0, err
}

// setAgentFeatures stores the runtime features that a live agent stated.
func setAgentFeatures(tx *store.Tx, agentNo int64, features []string) error {
	text, err := access.JSONList(features)
	if err != nil {
		return err
	}
	return tx.Do(`UPDATE agents SET runtime_features = ?, updated_at = ? WHERE agent_no = ? AND revoked_at IS NULL`,
		text, tx.Now(), agentNo)
}

// setSilentOffline ends the presence of at most limit agents last heard before the time. Who is said to be heard in the
// future is heard now: its silence counts from here.
func setSilentOffline(tx *store.Tx, before time.Time, limit int) (int, error) {
	if err := tx.Do(`UPDATE agents SET last_seen_at = ? WHERE state = 'online' AND last_seen_at > ?`, tx.Now(),
		tx.Now()); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`UPDATE agents SET state = 'offline', offline_since = ?, updated_at = ? WHERE agent_no IN
		(SELECT agent_no FROM agents WHERE state = 'online' AND last_seen_at < ? ORDER BY last_seen_at LIMIT ?)`,
		tx.Now(), tx.Now(), before, limit)
	return int(res.RowsAffected()), err
}

func agentLosses(tx store.Reader, agentNo int64, limit int) ([]AgentLoss, error) {
	return store.All(tx, func(row *store.Row) (l AgentLoss, err error) {
		err = row.Scan(&l.BufferID, &l.RuntimeID, &l.FirstAt, &l.UpdatedAt, &l.Payload, &l.Any)
		return l, err
	}, `SELECT buffer_id, runtime_id, first_at, updated_at, payload,
		EXISTS (SELECT 1 FROM json_tree(payload) WHERE type = 'integer' AND atom > 0) AS lost FROM telemetry_losses WHERE agent_no = ?
		ORDER BY lost DESC, updated_at DESC LIMIT ?`, agentNo, limit)
}
