package timeline

import "signalbox/store"

func selectRoomsOf(tx store.Reader, agentNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT room_no FROM room_members WHERE room_agent_no = ?`, agentNo)
}
