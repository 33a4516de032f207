package attention

import (
	"strconv"
	"time"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

const (
	// manyTurns is how often agents address each other without a person before their room is listed.
	manyTurns = 20
	// A loop has stopped after a pause as long as missedTurns of its turns, and no shorter than shortestPause.
	missedTurns   = 5
	shortestPause = 90 * time.Second
	// pauseLink has that time among a loop's links, in seconds.
	pauseLink = "stopped_after_seconds"
)

// pause is how long the agents must be quiet before the loop counts as stopped. One that has reached the turn limit has stopped.
func (r agentLoop) pause() time.Duration {
	if r.paused {
		return 0
	}
	return max(shortestPause, r.lastAt.Sub(r.since)/time.Duration(r.turns)*missedTurns)
}

func (v survey) agentLoops() error {
	loops, err := selectAgentLoops(v.tx, *v.query.InRooms)
	for _, r := range loops {
		loop := Concern{ID: r.id, RoomID: r.id, Name: r.name, Detail: human.Plural(r.turns, "turn", "turns") + " without a person",
			Count: r.turns, Since: r.since, LastAt: r.lastAt}
		limit := loop
		loop.headline = "agents keep addressing each other in " + r.name + ": " + human.Plural(r.turns, "turn", "turns")
		loop.explanation = "No person has posted meanwhile. A turn limit stops them: `signalbox rooms update " + r.id.String() + " --turn-limit 20`"
		loop.links = map[string]string{pauseLink: strconv.Itoa(int(r.pause().Seconds()))}
		if !r.paused {
			v.addLoop(loop, r.pause())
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

// addLoop goes on listing a loop that has stopped, for those who get no notifications.
func (v survey) addLoop(loop Concern, pause time.Duration) {
	if v.tx.Now().Sub(loop.LastAt) < pause {
		v.add(condition.RoomAgentLoop, loop)
		return
	}
	loop.Title = "agents kept addressing each other in " + loop.Name + ", and have stopped"
	v.list(condition.RoomAgentLoop, loop)
}

// endLoop goes by the agents' turns. A person's message starts their count again, but does not stop them.
func (v survey) endLoop(x notify.Subject, r liveRoom) (notify.Ending, error) {
	seconds, _ := strconv.Atoi(x.Links[pauseLink])
	pause := time.Duration(seconds) * time.Second
	if now := v.tx.Now(); now.Sub(x.LastAt) < pause || now.Sub(r.lastTurnAt) < pause {
		return notify.Ending{}, nil
	}
	return recovered("the agents in "+r.name+" have stopped addressing each other", ""), nil
}
