package timeline

import (
	"cmp"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// selectRunner reports whether the agent has a runner, and whether its program takes no follow-ups.
func selectRunner(tx store.Reader, agentNo int64) (has, needsMention bool, err error) {
	err = tx.QueryRow(`SELECT needs_mention FROM room_runners WHERE room_agent_no = ?`, agentNo).Scan(&needsMention)
	has, err = store.Found(err)
	return has, needsMention, err
}

func setNeedsMention(tx *store.Tx, agentNo int64, needsMention bool) error {
	_, err := tx.Exec(`UPDATE room_runners SET needs_mention = ?1 WHERE room_agent_no = ?2 AND needs_mention <> ?1`, needsMention, agentNo)
	return err
}

// selectLastAnswer returns what the agent last wrote before a message in its thread; "" for nothing. Outside the threads of a direct
// chat, that is the thread of its last run.
func selectLastAnswer(tx store.Reader, cast *room.Cast, agentNo int64, u userMessage) (body string, err error) {
	threadNo := u.threadNo
	if threadNo == 0 && cast.Room.Channel == room.ChannelDirect {
		err = tx.QueryRow(`SELECT thread_no FROM room_runs WHERE room_no = ? AND room_agent_no = ? AND item_no < ? AND started_at IS NOT NULL
			ORDER BY item_no DESC LIMIT 1`, cast.Room.No, agentNo, u.itemNo).Scan(&threadNo)
	}
	if err == nil {
		err = tx.QueryRow(`SELECT body FROM room_items WHERE thread_root_no = ? AND item_no < ? AND sender_kind = 'agent' AND sender_no = ?
			AND NOT automatic ORDER BY item_no DESC LIMIT 1`, threadNo, u.itemNo, agentNo).Scan(&body)
	}
	return body, store.NoRowIsZero(err)
}

// hasCompletedRunBefore reports whether the agent's program has run to its end for an earlier message of r's thread.
func hasCompletedRunBefore(tx store.Reader, r Run) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_runs WHERE thread_no = ? AND item_no < ? AND room_agent_no = ?
		AND started_at IS NOT NULL AND aborted_at IS NULL)`, r.threadNo, r.itemNo, r.agentNo).Scan(&has)
	return has, err
}

// hadOrderLately reports whether the scene's actor had an order to the agent that was open when they wrote the draft, or that
// came to nothing within ObjectionPeriod before. The end of a run is dated by what was posted in its thread. An order that an
// edit has withdrawn has no run, only the notice.
func hadOrderLately(tx *store.Tx, s *scene, agentNo int64) (had bool, err error) {
	const postedInThread = `SELECT 1 FROM room_items n WHERE n.thread_root_no = coalesce(i.thread_root_no, i.item_no) AND n.item_no > i.item_no`
	since := cmp.Or(s.writtenAt, tx.Now()).Add(-ObjectionPeriod)
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_runs u CROSS JOIN room_items i ON i.item_no = u.item_no
			WHERE u.room_no = ?1 AND u.room_agent_no = ?2 AND i.sender_kind = 'person' AND i.sender_no = ?3
			AND (u.aborted_at IS NOT NULL AND max(u.aborted_at, i.created_at, coalesce(i.deleted_at, 0)) > ?4
				OR ?5 AND EXISTS (`+postedInThread+` AND n.created_at - n.ahead > ?6
					AND (n.automatic OR n.sender_kind = 'agent' AND n.sender_no = ?2))))
		OR EXISTS (SELECT 1 FROM room_items i WHERE i.room_no = ?1 AND i.revision > 0 AND i.sender_kind = 'person' AND i.sender_no = ?3
			AND i.edited_at > ?4 AND NOT EXISTS (SELECT 1 FROM room_runs WHERE item_no = i.item_no)
			AND EXISTS (`+postedInThread+` AND n.automatic AND n.created_at >= i.edited_at))`,
		s.cast.Room.No, agentNo, s.actor.No, since, !s.writtenAt.IsZero(), s.writtenAt).Scan(&had)
	return had, err
}

// selectSendersReplies lists what the sender of a run's message has written in its thread since its last version.
func selectSendersReplies(tx store.Reader, r Run) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT i.id FROM room_items o CROSS JOIN room_items i WHERE o.item_no = ?
		AND i.thread_root_no = ? AND i.item_no > o.item_no AND i.sender_kind = o.sender_kind AND i.sender_no = o.sender_no
		AND i.deleted_at IS NULL AND (o.edited_at IS NULL OR coalesce(i.edited_at, i.created_at) >= o.edited_at)`, r.itemNo, r.threadNo)
}
