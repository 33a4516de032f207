package attention

import (
	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/store"
)

// manyTurns is how often agents address each other without a person before their room is listed.
const manyTurns = 20

func ofAgentLoops(tx store.Reader, by room.Actor, l *List) error {
	loops, err := selectAgentLoops(tx, by)
	for _, r := range loops {
		c := Concern{Kind: RoomAgentLoop, Level: Failing, Of: "room", ID: r.id, RoomID: r.id, Name: r.name,
			Title: "agents keep addressing each other in " + r.name, Detail: human.Plural(r.turns, "turn", "turns") + " without a person",
			Next: "signalbox rooms tail " + r.id.String(), Count: r.turns, Since: r.since, LastAt: r.lastAt}
		if r.paused {
			c.Level, c.Title = Held, "agents have reached the turn limit in "+r.name
			c.Detail += "; post in the room to let them continue"
		}
		l.add(c)
	}
	return err
}
