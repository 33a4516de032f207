package attention

import (
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// manyTurns is how often agents address each other without a person before their room is listed.
const manyTurns = 20

func (v survey) agentLoops() error {
	loops, err := selectAgentLoops(v.tx, *v.query.InRooms)
	for _, r := range loops {
		loop := Concern{ID: r.id, RoomID: r.id, Name: r.name, Detail: human.Plural(r.turns, "turn", "turns") + " without a person",
			Count: r.turns, Since: r.since, LastAt: r.lastAt}
		limit := loop
		loop.headline = "agents keep addressing each other in " + r.name + ": " + human.Plural(r.turns, "turn", "turns")
		if !r.paused {
			v.add(condition.RoomAgentLoop, loop)
			continue
		}
		limit.Detail += "; post in the room to let them continue"
		v.add(condition.TurnLimit, limit)
		if r.turns >= manyTurns { // the limit only interrupts the loop, so its incident goes on
			loop.pending, loop.causes = true, []notify.CaseID{caseOf(condition.TurnLimit, r.id)}
			v.addCase(condition.RoomAgentLoop, loop)
		}
	}
	return err
}
