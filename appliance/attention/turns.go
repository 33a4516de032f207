package attention

import (
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
)

// manyTurns is how often agents address each other without a person before their room is listed.
const manyTurns = 20

func (v survey) agentLoops() error {
	loops, err := selectAgentLoops(v.tx, *v.query.InRooms)
	for _, r := range loops {
		row := condition.RoomAgentLoop
		c := Concern{ID: r.id, RoomID: r.id, Name: r.name, Detail: human.Plural(r.turns, "turn", "turns") + " without a person",
			Count: r.turns, Since: r.since, LastAt: r.lastAt}
		if r.paused {
			row = condition.TurnLimit
			c.Detail += "; post in the room to let them continue"
		}
		v.add(row, c)
	}
	return err
}
