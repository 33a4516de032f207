package attention

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

type roomAgent struct {
	no      int64
	id      uuid.UUID
	name    string
	hasRuns bool // queued for its runner

	wantsWatch, hasRunner, isSuspended bool
	hasHostAtWork                      bool // an MCP host took an order and has not answered
}

const sqlUnanswered = `SELECT 1 FROM room_orders INDEXED BY room_orders_held WHERE host <> '' AND state = 'running' AND NOT has_reply`

// sqlRoomAgent selects the fields of a roomAgent from room_agents a.
const sqlRoomAgent = `SELECT a.room_agent_no, a.id, a.name, ` + room.AgentWatchedSQL + ` AS wants_watch,
	a.order_mode IN ('script', 'conversation'),
	EXISTS (SELECT 1 FROM people p WHERE p.person_no = a.owner_no AND p.agents_suspended),
	EXISTS (` + sqlUnanswered + ` AND room_agent_no = a.room_agent_no),
	EXISTS (SELECT 1 FROM room_orders r WHERE r.room_agent_no = a.room_agent_no AND r.state = 'queued' AND r.hold = '') AS has_runs FROM room_agents a `

func scanRoomAgent(row *store.Row) (a roomAgent, err error) {
	err = row.Scan(&a.no, &a.id, &a.name, &a.wantsWatch, &a.hasRunner, &a.isSuspended, &a.hasHostAtWork, &a.hasRuns)
	return a, err
}

func selectWatchedAgents(tx store.Reader) ([]roomAgent, error) {
	return store.All(tx, scanRoomAgent, sqlRoomAgent+`WHERE wants_watch`)
}

// countListeningAgents leaves out passive agents, which are not meant to listen.
func countListeningAgents(tx store.Reader) (n int64, err error) {
	return store.Scalar[int64](tx, `SELECT count(*) FROM room_agents WHERE connection_model <> 'session_passive'`)
}

// awaitsHost reports whether an MCP host runs an order that it has not answered.
func awaitsHost(tx store.Reader, agentNo int64, connectionID string) (holds bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (`+sqlUnanswered+` AND room_agent_no = ? AND host = ?)`, agentNo, connectionID)
}

type roomRef struct {
	id   uuid.UUID
	name string
}

// selectRoomsOf returns the agent's rooms whose messages the actor may read, the oldest first.
func selectRoomsOf(tx store.Reader, by room.Actor, agentNo int64) ([]roomRef, error) {
	return store.All(tx, func(row *store.Row) (r roomRef, err error) {
		err = row.Scan(&r.id, &r.name)
		return r, err
	}, `SELECT r.id, r.name FROM room_members own CROSS JOIN rooms r ON r.room_no = own.room_no
		WHERE own.room_agent_no = ? AND r.deleted_at IS NULL AND r.archived_at IS NULL
		AND `+room.MessagesReadableSQL+` ORDER BY r.room_no`, agentNo, by.PublicOnly, by.Admin, by.No)
}

// selectAwaitedRoomAgents leaves out passive agents, which are not meant to listen.
func selectAwaitedRoomAgents(tx store.Reader) ([]roomAgent, error) {
	return store.All(tx, scanRoomAgent, sqlRoomAgent+`
		WHERE has_runs OR connection_model <> 'session_passive' AND EXISTS (SELECT 1 FROM room_events e WHERE e.room_agent_no = a.room_agent_no)`)
}

type keptEvent struct {
	sequence, itemNo, roomNo int64
	at                       time.Time
	handled                  bool
}

// A runner takes its mentions as runs, whether or not it has seen their events.
const sqlAddressed = `SELECT e.sequence, e.item_no, e.room_no, e.queued_at,
EXISTS (SELECT 1 FROM room_handled h WHERE h.room_agent_no = e.room_agent_no AND h.sequence = e.sequence)
	OR EXISTS (SELECT 1 FROM room_orders n WHERE n.item_no = e.item_no AND n.room_agent_no = e.room_agent_no AND (n.state <> 'queued' OR n.hold <> ''))
FROM room_events_unrolled e CROSS JOIN room_items m ON m.item_no = e.item_no
WHERE e.room_agent_no = ? AND e.kind = 1 AND e.flag = 1 AND m.deleted_at IS NULL`

// selectAddressed returns the kept messages that address the agent, newest first. Retention bounds them.
func selectAddressed(tx store.Reader, agentNo int64) ([]keptEvent, error) {
	events, err := store.All(tx, func(row *store.Row) (e keptEvent, err error) {
		err = row.Scan(&e.sequence, &e.itemNo, &e.roomNo, &e.at, &e.handled)
		return e, err
	}, sqlAddressed, agentNo)
	slices.SortFunc(events, func(a, b keptEvent) int { return cmp.Compare(b.sequence, a.sequence) })
	return events, err
}

// Nothing expires the runs of a runner that never returns, so only the oldest are read.
const sqlQueuedRuns = `SELECT n.item_no, n.room_no, i.created_at - i.ahead FROM room_orders n INDEXED BY room_orders_queued
CROSS JOIN room_items i ON i.item_no = n.item_no
WHERE n.room_agent_no = ? AND n.state = 'queued' AND n.hold = '' AND i.deleted_at IS NULL ORDER BY n.order_no LIMIT 1000`

// selectQueuedRuns returns the messages that wait for the agent's runner, by room and newest first.
func selectQueuedRuns(tx store.Reader, agentNo int64) (map[int64][]keptEvent, error) {
	runs, err := store.All(tx, func(row *store.Row) (e keptEvent, err error) {
		err = row.Scan(&e.itemNo, &e.roomNo, &e.at)
		return e, err
	}, sqlQueuedRuns, agentNo)
	byRoom := map[int64][]keptEvent{}
	for _, e := range slices.Backward(runs) {
		byRoom[e.roomNo] = append(byRoom[e.roomNo], e)
	}
	return byRoom, err
}

type message struct {
	position   int64
	id, roomID uuid.UUID
	room       string
}

// selectMessage finds a message that the actor may read: people read only the rooms that they are in.
func selectMessage(tx store.Reader, by room.Actor, itemNo int64) (m message, visible bool, err error) {
	visible, err = store.Found(tx.QueryRow(`SELECT i.id, r.id, r.name, i.position FROM room_items i JOIN rooms r ON r.room_no = i.room_no
		WHERE i.item_no = ? AND r.deleted_at IS NULL AND r.archived_at IS NULL
		AND `+room.MessagesReadableSQL, itemNo, by.PublicOnly, by.Admin, by.No).
		Scan(&m.id, &m.roomID, &m.room, &m.position))
	return m, visible, err
}

type failingAgent struct {
	id                uuid.UUID
	name              string
	runs, firstItemNo int64
	since             time.Time
}

// selectFailingAgents returns an agent once for each room in which it has failed since its last success, the earliest first.
func selectFailingAgents(tx store.Reader) ([]failingAgent, error) {
	return store.All(tx, func(row *store.Row) (a failingAgent, err error) {
		err = row.Scan(&a.id, &a.name, &a.runs, &a.firstItemNo, &a.since)
		return a, err
	}, `SELECT a.id, a.name, count(*), min(n.item_no), n.started_at FROM room_orders n INDEXED BY room_orders_failing
		CROSS JOIN room_agents a ON a.room_agent_no = n.room_agent_no
		WHERE n.is_failing = 1 GROUP BY n.room_agent_no, n.room_no ORDER BY min(n.item_no)`)
}

type liveRoom struct {
	no         int64
	name       string
	lastTurnAt time.Time
}

// selectLiveRoom finds a room that is neither archived nor deleted.
func selectLiveRoom(tx store.Reader, id uuid.UUID) (r liveRoom, err error) {
	err = tx.QueryRow(`SELECT room_no, name, last_turn_at FROM rooms WHERE id = ? AND archived_at IS NULL AND deleted_at IS NULL`, id).
		Scan(&r.no, &r.name, &r.lastTurnAt)
	return r, err
}

func selectMember(tx store.Reader, roomNo int64, agentID uuid.UUID) (roomAgent, error) {
	return scanRoomAgent(tx.QueryRow(sqlRoomAgent+`CROSS JOIN room_members m USING (room_agent_no)
		WHERE a.id = ? AND m.room_no = ?`, agentID, roomNo))
}

// selectRunOf finds a message, and whether the agent's runner was to get it and has got it.
func selectRunOf(tx store.Reader, agentNo int64, messageID uuid.UUID) (itemNo int64, hasRun, started bool, err error) {
	err = tx.QueryRow(`SELECT i.item_no, n.item_no IS NOT NULL, n.started_at IS NOT NULL FROM room_items i
		LEFT JOIN room_orders n ON n.item_no = i.item_no AND n.room_agent_no = ? WHERE i.id = ?`, agentNo, messageID).Scan(&itemNo, &hasRun, &started)
	return itemNo, hasRun, started, err
}

// isFailureCleared reports whether the agent's failed run for the message at a position no longer counts against it.
func isFailureCleared(tx store.Reader, agentNo, roomNo int64, position string) (cleared bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_items i CROSS JOIN room_orders n USING (item_no)
		WHERE i.room_no = ? AND i.position = CAST(? AS INTEGER) AND n.room_agent_no = ? AND NOT n.is_failing)`, roomNo, position, agentNo)
}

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
