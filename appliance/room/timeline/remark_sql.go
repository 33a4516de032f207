package timeline

import (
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
