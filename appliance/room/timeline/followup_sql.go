package timeline

import (
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

// sqlSinceLastRun has the replies in thread ?1 after the last message that was queued for a runner.
const sqlSinceLastRun = `room_items WHERE thread_root_no = ?1 AND item_no > (SELECT max(item_no) FROM room_runs WHERE thread_no = ?1)`

func hasNoticeSinceLastRun(tx store.Reader, threadNo int64, body string, after time.Time) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM `+sqlSinceLastRun+` AND automatic AND body = ?2 AND created_at > ?3)`,
		threadNo, body, after).Scan(&has)
	return has, err
}

func hasOtherWriterSinceLastRun(tx store.Reader, threadNo int64, user room.Actor) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM `+sqlSinceLastRun+` AND sender_kind = 'person' AND sender_no <> ?2)`,
		threadNo, user.No).Scan(&has)
	return has, err
}

// hasAskedInThread reports whether a message of the sender in a thread was queued for the agent's runner.
func hasAskedInThread(tx store.Reader, threadNo, agentNo int64, sender room.Actor) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_runs u CROSS JOIN room_items i ON i.item_no = u.item_no
		WHERE u.thread_no = ? AND u.room_agent_no = ? AND i.sender_kind = ? AND i.sender_no = ?)`,
		threadNo, agentNo, string(sender.Kind), sender.No).Scan(&has)
	return has, err
}

// selectInterruption finds the first message of another person in a thread since the agent last wrote or was asked there; 0 for none.
func selectInterruption(tx store.Reader, threadNo, agentNo int64, user room.Actor) (itemNo int64, err error) {
	err = tx.QueryRow(`SELECT coalesce(min(item_no), 0) FROM room_items WHERE thread_root_no = ?1 AND sender_kind = 'person' AND sender_no <> ?3
		AND item_no > max((SELECT coalesce(max(item_no), 0) FROM room_runs WHERE thread_no = ?1 AND room_agent_no = ?2),
			(SELECT coalesce(max(item_no), 0) FROM room_items WHERE thread_root_no = ?1 AND sender_kind = 'agent' AND sender_no = ?2
				AND NOT automatic))`, threadNo, agentNo, user.No).Scan(&itemNo)
	return itemNo, err
}

// selectOrderedAgent finds an agent that has answered a message or still may, preferably the latter; 0 for none.
func selectOrderedAgent(tx store.Reader, itemNo int64) (no int64, err error) {
	err = tx.QueryRow(`SELECT room_agent_no FROM room_runs WHERE item_no = ? AND (state <> 'ended' OR merged_into IS NOT NULL)
		ORDER BY state = 'answered' LIMIT 1`, itemNo).Scan(&no)
	return no, store.NoRowIsZero(err)
}
