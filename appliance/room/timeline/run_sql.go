package timeline

import (
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

const (
	runColumns = `SELECT u.id, a.id, i.id, t.id, a.name, u.started_at, u.item_no, u.room_agent_no, u.room_no, u.thread_no,
		coalesce(u.written_at, i.edited_at, i.created_at), i.sender_kind, u.state = 'running', u.floor <> a.floor, r.archived_at IS NOT NULL,
		r.channel_type = 'direct', u.is_edited, u.state = 'ended', u.written_at IS NOT NULL, i.sender_no,
		u.is_unreachable FROM room_runs u`
	runJoins = ` CROSS JOIN room_agents a ON a.room_agent_no = u.room_agent_no CROSS JOIN rooms r ON r.room_no = u.room_no
		CROSS JOIN room_items i ON i.item_no = u.item_no CROSS JOIN room_items t ON t.item_no = u.thread_no `
	runningRuns = runColumns + ` INDEXED BY room_runs_running` + runJoins + `WHERE u.state = 'running'`
	// A run for a bridged message waits while its bridge is behind, which a disabled one always is, because the channel may
	// have a correction or a stop.
	waitsForBridge = `(u.written_at IS NOT NULL AND EXISTS (SELECT 1 FROM bridge_pairs p CROSS JOIN bridges b USING (bridge_no)
		WHERE p.room_no = u.room_no AND NOT p.is_broken AND b.is_behind))`
)

func scanRun(row *store.Row) (r Run, err error) {
	var id uuid.NullUUID
	err = row.Scan(&id, &r.AgentID, &r.MessageID, &r.ThreadID, &r.AgentName, &r.StartedAt, &r.itemNo, &r.agentNo, &r.roomNo, &r.threadNo,
		&r.askedAt, &r.askedBy, &r.running, &r.restored, &r.archived, &r.direct, &r.edited, &r.ended, &r.bridged, &r.senderNo,
		&r.unreachable)
	r.ID = id.UUID
	return r, err
}

func selectRun(tx store.Reader, id uuid.UUID) (Run, error) {
	return scanRun(tx.QueryRow(runColumns+runJoins+`WHERE u.id = ?`, id))
}

func selectRunByToken(tx store.Reader, hash string) (Run, error) {
	return scanRun(tx.QueryRow(runColumns+runJoins+`WHERE u.token_hash = ?`, hash))
}

func selectRunning(tx store.Reader) ([]Run, error) { return store.List(tx, scanRun, runningRuns) }

func selectRunningOf(tx store.Reader, agentNo int64) ([]Run, error) {
	return store.List(tx, scanRun, runningRuns+` AND u.room_agent_no = ?`, agentNo)
}

func selectRunningIn(tx store.Reader, roomNo int64) ([]Run, error) {
	return store.List(tx, scanRun, runningRuns+` AND u.room_no = ? AND NOT u.is_unreachable
		ORDER BY u.item_no, u.room_agent_no`, roomNo)
}

// selectUnreachableOf includes the runs that were stopped while their runner was unreachable.
func selectUnreachableOf(tx store.Reader, agentNo int64) ([]Run, error) {
	return store.List(tx, scanRun, runColumns+` INDEXED BY room_runs_unreachable`+runJoins+`WHERE u.is_unreachable = 1
		AND u.room_agent_no = ?`, agentNo)
}

func setUnreachable(tx *store.Tx, r Run, unreachable bool) error {
	if r.unreachable == unreachable {
		return nil
	}
	_, err := tx.Exec(`UPDATE room_runs SET is_unreachable = ? WHERE item_no = ? AND room_agent_no = ?`, unreachable, r.itemNo, r.agentNo)
	return err
}

// selectStoppableRuns lists an agent's running and queued runs by thread, and those that an earlier stop has not reached. With
// threadNo 0 it covers the whole room.
func selectStoppableRuns(tx store.Reader, roomNo, agentNo, threadNo int64) ([]Run, error) {
	return store.List(tx, scanRun, runColumns+runJoins+`WHERE u.room_no = ? AND u.room_agent_no = ? AND ? IN (0, u.thread_no)
		AND (u.state IN ('queued', 'running') OR u.is_unreachable) ORDER BY u.thread_no, u.item_no`, roomNo, agentNo, threadNo)
}

// selectRunsAskedBy lists the running and queued runs for one sender's messages in a room.
func selectRunsAskedBy(tx store.Reader, roomNo int64, by room.Actor) ([]Run, error) {
	return store.List(tx, scanRun, runColumns+runJoins+`WHERE u.room_no = ? AND u.state IN ('queued', 'running')
		AND i.sender_kind = ? AND i.sender_no = ? ORDER BY u.item_no`, roomNo, string(by.Kind), by.No)
}

// hasEndedRunSince reports whether the run, or a later one of its agent in its conversation, ended without an answer.
func hasEndedRunSince(tx store.Reader, r Run) (ended bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_runs WHERE room_no = ? AND ? IN (0, thread_no) AND item_no >= ?
		AND room_agent_no = ? AND state = 'ended' AND merged_into IS NULL)`, r.roomNo, r.conversationNo(), r.itemNo, r.agentNo).Scan(&ended)
	return ended, err
}

// selectCoveredRuns is selectStoppableRuns for all agents and a stop that is typed in a thread. That also covers the thread of each
// open run that a notice there has told how to stop.
func selectCoveredRuns(tx store.Reader, roomNo, threadNo int64) ([]Run, error) {
	return store.List(tx, scanRun, runColumns+runJoins+`WHERE u.room_no = ?1 AND (u.state IN ('queued', 'running') OR u.is_unreachable)
		AND (?2 IN (0, u.thread_no) OR EXISTS (SELECT 1 FROM room_stop_hints h CROSS JOIN room_runs n USING (item_no, room_agent_no)
			WHERE h.thread_no = ?2 AND n.room_agent_no = u.room_agent_no AND n.thread_no = u.thread_no
			AND (n.state IN ('queued', 'running') OR n.is_unreachable OR n.merged_into = u.item_no)))
		ORDER BY u.thread_no, u.item_no`, roomNo, threadNo)
}

func insertStopHints(tx *store.Tx, threadNo int64, runs []Run) (err error) {
	for i := 0; i < len(runs) && err == nil; i++ {
		_, err = tx.Exec(`INSERT INTO room_stop_hints (item_no, room_agent_no, thread_no) VALUES (?, ?, ?) ON CONFLICT DO NOTHING`,
			runs[i].itemNo, runs[i].agentNo, threadNo)
	}
	return err
}

// selectNextRun finds the agent's oldest queued run in a conversation where it has none in progress. It skips the bridged runs
// of the rooms that are behind, unless they have expired.
func selectNextRun(tx store.Reader, agentNo int64, g *gate) (Run, error) {
	rooms, err := store.JSONText(append([]int64{}, g.behind...))
	if err != nil {
		return Run{}, err
	}
	return scanRun(tx.QueryRow(runColumns+` INDEXED BY room_runs_queued`+runJoins+`WHERE u.state = 'queued' AND u.room_agent_no = ?1
		AND NOT EXISTS (SELECT 1 FROM room_runs INDEXED BY room_runs_running WHERE state = 'running' AND room_agent_no = ?1
			AND (thread_no = u.thread_no OR room_no = u.room_no AND r.channel_type = 'direct'))
		AND (u.written_at IS NULL OR u.written_at < ?3 OR NOT `+waitsForBridge+` AND u.room_no NOT IN (SELECT value FROM json_each(?2)))
		ORDER BY u.item_no LIMIT 1`, agentNo, rooms, g.expiry(tx.Now())))
}

// selectBridgedRuns lists the running and queued runs for a room's bridged messages, by agent and thread.
func selectBridgedRuns(tx store.Reader, roomNo int64) ([]Run, error) {
	return store.List(tx, scanRun, runColumns+runJoins+`WHERE u.room_no = ? AND u.state IN ('queued', 'running')
		AND u.written_at IS NOT NULL ORDER BY u.room_agent_no, u.thread_no, u.item_no`, roomNo)
}

// WaitsForBridge reports whether a run for the item cannot start until its bridge has caught up.
func WaitsForBridge(tx store.Reader, itemNo int64) (waits bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_runs u WHERE u.item_no = ? AND u.state = 'queued' AND `+waitsForBridge+`)`,
		itemNo).Scan(&waits)
	return waits, err
}

// dateRuns records when a bridged message was written or edited. The zero time changes nothing.
func dateRuns(tx *store.Tx, itemNo int64, writtenAt time.Time) error {
	if writtenAt.IsZero() {
		return nil
	}
	_, err := tx.Exec(`UPDATE room_runs SET written_at = ? WHERE item_no = ?`, writtenAt, itemNo)
	return err
}

// selectThreadAgent finds the agent of the thread's latest run that has answered or still may; 0 for none. For a bridged reply, that
// is judged by when it was written; others have the zero time.
func selectThreadAgent(tx store.Reader, threadNo int64, writtenAt time.Time) (no int64, err error) {
	err = tx.QueryRow(`SELECT room_agent_no FROM room_runs WHERE thread_no = ? AND (state <> 'ended' OR ? AND aborted_at > ?)
		ORDER BY item_no DESC LIMIT 1`, threadNo, !writtenAt.IsZero(), writtenAt).Scan(&no)
	return no, store.NoRowIsZero(err)
}

// countTurns counts the runs of r's agent that other agents have started since a user last addressed it in the room or wrote in r's
// thread. Other threads count only if an agent opened them: a loop can open a new one each time, while the rest are separate orders.
func countTurns(tx store.Reader, r Run) (n int, err error) {
	const byUser = `i.sender_kind = 'person' AND i.sender_no > 0`
	err = tx.QueryRow(`SELECT count(*) FROM room_runs u CROSS JOIN room_items q ON q.item_no = u.item_no
		CROSS JOIN room_items t ON t.item_no = u.thread_no
		WHERE u.room_no = ?1 AND u.room_agent_no = ?2 AND u.started_at IS NOT NULL AND q.sender_kind = 'agent'
		AND (u.thread_no = ?3 OR t.sender_kind = 'agent')
		AND u.item_no > max(
			coalesce((SELECT a.item_no FROM room_runs a CROSS JOIN room_items i ON i.item_no = a.item_no
				WHERE a.room_no = ?1 AND a.room_agent_no = ?2 AND `+byUser+` ORDER BY a.item_no DESC LIMIT 1), 0),
			coalesce((SELECT i.item_no FROM room_items i WHERE i.thread_root_no = ?3 AND `+byUser+` ORDER BY i.item_no DESC LIMIT 1),
				(SELECT i.item_no FROM room_items i WHERE i.item_no = ?3 AND `+byUser+`), 0))`,
		r.roomNo, r.agentNo, r.threadNo).Scan(&n)
	return n, err
}

// selectFellowAgents lists the other agents for which a run's question was queued.
func selectFellowAgents(tx store.Reader, r Run) ([]int64, error) {
	return store.Column[int64](tx, `SELECT DISTINCT room_agent_no FROM room_runs WHERE item_no IN `+sqlQuestion+`
		AND room_agent_no <> ?2 ORDER BY room_agent_no`, r.itemNo, r.agentNo)
}

func selectRunRoom(tx store.Reader, roomNo int64, in *room.RunInput) error {
	return tx.QueryRow(`SELECT id, name, instructions FROM rooms WHERE room_no = ?`, roomNo).Scan(&in.RoomID, &in.RoomName, &in.Instructions)
}

// hasBridgesEscapes reports whether a message has backslashes and was written in a bridge's channel.
func hasBridgesEscapes(tx store.Reader, it room.Item) (has bool, err error) {
	if !strings.Contains(it.Body, `\`) {
		return false, nil
	}
	err = tx.QueryRow(`SELECT `+writtenInChannel+` FROM room_items o WHERE o.item_no = ?`, it.No).Scan(&has)
	return has, err
}

func hasRunner(tx store.Reader, agentNo int64) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_runners WHERE room_agent_no = ?)`, agentNo).Scan(&has)
	return has, err
}

func insertRunner(tx *store.Tx, agentNo int64) (added bool, err error) {
	res, err := tx.Exec(`INSERT INTO room_runners (room_agent_no) VALUES (?) ON CONFLICT DO NOTHING`, agentNo)
	return res.RowsAffected() > 0, err
}

func selectRoomsWithGaps(tx store.Reader, agentNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT d.room_no FROM room_dropped d CROSS JOIN rooms r ON r.room_no = d.room_no
		WHERE d.room_agent_no = ? AND d.unhandled > 0 AND r.archived_at IS NULL AND r.deleted_at IS NULL`, agentNo)
}

const intoRuns = `INSERT INTO room_runs (item_no, room_agent_no, room_no, thread_no, floor, state) `

// insertRuns queues a run for those of the agents that have a runner.
func insertRuns(tx *store.Tx, it room.Item, agents []int64) error {
	list, err := store.JSONText(agents)
	if err != nil {
		return err
	}
	_, err = tx.Exec(intoRuns+`SELECT ?, a.room_agent_no, ?, ?, a.floor, 'queued' FROM json_each(?) j
		CROSS JOIN room_runners n ON n.room_agent_no = j.value CROSS JOIN room_agents a ON a.room_agent_no = n.room_agent_no`,
		it.No, it.RoomNo, rootOf(it).no, list)
	return err
}

// insertRetainedRuns queues a run for each retained mention that no client of the agent has handled.
func insertRetainedRuns(tx *store.Tx, agentNo int64) error {
	_, err := tx.Exec(intoRuns+`SELECT i.item_no, ?1, i.room_no, coalesce(i.thread_root_no, i.item_no), a.floor, 'queued'
		FROM room_events_unrolled e CROSS JOIN room_items i ON i.item_no = e.item_no CROSS JOIN room_agents a ON a.room_agent_no = ?1
		WHERE e.room_agent_no = ?1 AND e.kind = 1 AND e.flag = 1 AND NOT EXISTS
			(SELECT 1 FROM room_handled h WHERE h.room_agent_no = ?1 AND h.sequence = e.sequence)`, agentNo)
	return err
}

func startRun(tx *store.Tx, r Run, id uuid.UUID, tokenHash string) error {
	_, err := tx.Exec(`UPDATE room_runs SET state = 'running', id = ?, token_hash = ?, started_at = ?
		WHERE item_no = ? AND room_agent_no = ?`, id, tokenHash, tx.Now(), r.itemNo, r.agentNo)
	return err
}

func finishRun(tx *store.Tx, r Run, state string) error {
	_, err := tx.Exec(`UPDATE room_runs SET state = ? WHERE item_no = ? AND room_agent_no = ?`, state, r.itemNo, r.agentNo)
	return err
}

func markAborted(tx *store.Tx, r Run, at time.Time) error {
	_, err := tx.Exec(`UPDATE room_runs SET aborted_at = max(?, coalesce(aborted_at, 0)) WHERE item_no = ? AND room_agent_no = ?`,
		at, r.itemNo, r.agentNo)
	return err
}

// hasAbortedRunSince reports whether a run of the agent in the scene's conversation has failed or was stopped after a time.
func hasAbortedRunSince(tx store.Reader, s *scene, agentNo int64, since time.Time) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_runs INDEXED BY room_runs_aborted WHERE room_no = ? AND room_agent_no = ?
		AND aborted_at > ? AND (? OR thread_no = ?))`,
		s.cast.Room.No, agentNo, since, s.cast.Room.Channel == room.ChannelDirect, s.root.no).Scan(&has)
	return has, err
}

func markFailing(tx *store.Tx, r Run) error {
	_, err := tx.Exec(`UPDATE room_runs SET is_failing = 1 WHERE item_no = ? AND room_agent_no = ?`, r.itemNo, r.agentNo)
	return err
}

// hasPostedSinceQuestion reports whether the agent has said anything in the room since the run's message.
func hasPostedSinceQuestion(tx store.Reader, r Run) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_items WHERE room_no = ? AND position > (SELECT position FROM room_items WHERE item_no = ?)
		AND sender_kind = 'agent' AND sender_no = ? AND NOT automatic)`, r.roomNo, r.itemNo, r.agentNo).Scan(&has)
	return has, err
}

// clearFailing follows a successful run. That says something about another room only if the agent has been failing as much in this one.
func clearFailing(tx *store.Tx, r Run) error {
	_, err := tx.Exec(`WITH failing AS MATERIALIZED (SELECT room_no, min(count(*), ?3) AS runs FROM room_runs INDEXED BY room_runs_failing
			WHERE room_agent_no = ?1 AND is_failing = 1 GROUP BY room_no)
		UPDATE room_runs INDEXED BY room_runs_failing SET is_failing = 0 WHERE room_agent_no = ?1 AND is_failing = 1
		AND room_no IN (SELECT room_no FROM failing WHERE runs <= (SELECT runs FROM failing WHERE room_no = ?2))`, r.agentNo, r.roomNo, room.FailingAfter)
	return err
}
