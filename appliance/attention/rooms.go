package attention

import (
	"maps"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/appliance/proposal"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
)

const (
	proposalKey = "proposal-"     // and its RequestID
	agentLink   = "room_agent_id" // among a case's links
)

// proposals lists each for those who can see its card.
func (v survey) proposals() error {
	pending, err := v.src.Proposals.Pending(v.tx)
	for _, p := range pending {
		card, visible, err := selectMessage(v.tx, *v.query.InRooms, p.CardNo())
		if err != nil {
			return err
		}
		if visible {
			v.add(condition.ProposalPending, Concern{Key: proposalKey + p.RequestID().String(), ID: p.RoomID, RoomID: p.RoomID, Position: card.position,
				Name: card.room, Title: "a proposal waits for approval in " + card.room, Detail: p.AgentName + " proposes to " + p.Title,
				Since: p.ExpiresAt.Add(-proposal.Lifetime), Until: p.ExpiresAt,
				alerting: alerting{sharesCause: true, plural: "{n} proposals wait for approval in " + card.room,
					headline: "a proposal waits for approval in " + card.room + ": " + p.Title}})
		}
	}
	return err
}

// deafAgents finds the agents that were addressed in a room and do not listen to it.
func (v survey) deafAgents() error {
	agents, err := selectAwaitedRoomAgents(v.tx)
	for i := 0; err == nil && i < len(agents); i++ {
		err = v.deafAgent(agents[i])
	}
	return err
}

func (v survey) deafAgent(a roomAgent) error {
	conns := v.src.Connections.List(a.no)
	if slices.ContainsFunc(conns, func(c connection.Info) bool { return c.Attached && c.Scope == connection.ScopeAll }) {
		return nil
	}
	if isActive, err := v.hasActiveHost(a.no, conns); isActive || err != nil {
		return err
	}
	unheard, err := v.unheard(a.no, conns)
	if err != nil {
		return err
	}
	if a.hasRuns && !slices.ContainsFunc(conns, func(c connection.Info) bool { return c.Attached }) {
		// A run waits for the runner even after its event was delivered or has expired.
		runs, err := selectQueuedRuns(v.tx, a.no)
		if err != nil {
			return err
		}
		maps.Copy(unheard, runs)
	}
	sameOutage, err := v.roomAgentOutage(a)
	if err != nil {
		return err
	}
	for _, roomNo := range slices.Sorted(maps.Keys(unheard)) {
		kept := unheard[roomNo]
		oldest, why := kept[len(kept)-1], "it has no live connection"
		if len(conns) > 0 {
			if v.tx.Now().Sub(oldest.at) < patience {
				continue
			}
			why = "none of its connections listens to the room"
		}
		m, visible, err := selectMessage(v.tx, *v.query.InRooms, oldest.itemNo)
		if err != nil {
			return err
		}
		if !visible {
			continue
		}
		n := int64(len(kept))
		c := Concern{Key: "deaf-" + a.id.String() + "-" + m.roomID.String(),
			ID: m.id, RoomID: m.roomID, Name: a.name, Title: a.name + " is not listening in " + m.room,
			Detail: why + "; " + human.Plural(n, "message is", "messages are") + " queued for it",
			Next:   condition.RoomAgentDeaf.RemedyFor(m.id) + " --agent " + a.id.String(), Count: n, Since: oldest.at}
		c.headline = "agent " + c.Title + ": " + human.Plural(n, "message waits", "messages wait")
		c.plural = "{n} agents are not listening in " + m.room + ": {names}"
		c.links = map[string]string{agentLink: a.id.String()}
		c.causes, c.passes = slices.Clip(sameOutage), v.isWatched(a)
		sameOutage = append(sameOutage, notify.CaseID{Condition: condition.RoomAgentDeaf.Name, Key: c.Key})
		v.add(condition.RoomAgentDeaf, c)
	}
	return nil
}

// unheard returns, for each room that the agent does not listen to, what was addressed to it after the last message that it got,
// newest first. A delivery is in memory at first, and stored with the next heartbeat.
func (v survey) unheard(agentNo int64, conns []connection.Info) (map[int64][]keptEvent, error) {
	events, err := selectAddressed(v.tx, agentNo)
	byRoom, heard := map[int64][]keptEvent{}, map[int64]bool{}
	for _, e := range events {
		if _, seen := heard[e.roomNo]; !seen {
			heard[e.roomNo] = v.listens(agentNo, e.roomNo, conns)
		}
		heard[e.roomNo] = heard[e.roomNo] || v.wasDelivered(agentNo, e)
		if !heard[e.roomNo] {
			byRoom[e.roomNo] = append(byRoom[e.roomNo], e)
		}
	}
	return byRoom, err
}

func (v survey) listens(agentNo, roomNo int64, conns []connection.Info) bool {
	covering, _ := v.src.Connections.Covers(agentNo, roomNo)
	return slices.ContainsFunc(conns, func(c connection.Info) bool {
		return c.Attached && (c.Scope == connection.ScopeAll || slices.Contains(covering, c.ConnectionID))
	})
}

func (v survey) wasDelivered(agentNo int64, e keptEvent) bool {
	return e.handled || slices.ContainsFunc(v.src.Connections.Deliveries(agentNo, e.sequence), func(d connection.Delivery) bool { return d.Skip == "" })
}

func (v survey) failingAgents() error {
	agents, err := selectFailingAgents(v.tx)
	inAllRooms := map[uuid.UUID]int64{}
	for _, a := range agents {
		inAllRooms[a.id] += a.runs
	}
	sameAgent := map[uuid.UUID][]notify.CaseID{}
	for _, a := range agents {
		standsForAll := len(sameAgent[a.id]) == 0 && inAllRooms[a.id] >= room.FailingAfter
		if a.runs < room.FailingAfter && !standsForAll {
			continue
		}
		m, visible, err := selectMessage(v.tx, *v.query.InRooms, a.firstItemNo)
		if err != nil {
			return err
		}
		if !visible {
			continue
		}
		c := Concern{Key: "failing-" + a.id.String() + "-" + m.roomID.String(), ID: m.roomID, RoomID: m.roomID, Position: m.position,
			Name: a.name, Title: a.name + " keeps failing in " + m.room, Detail: "the details are in its runner's log", Count: a.runs, Since: a.since}
		c.headline = "agent " + c.Title + ": " + human.Plural(a.runs, "run", "runs") + " in a row"
		if elsewhere := inAllRooms[a.id] - a.runs; a.runs < room.FailingAfter {
			c.headline += ", and " + strconv.FormatInt(elsewhere, 10) + " in other rooms"
		}
		c.plural = "{n} agents keep failing in " + m.room + ": {names}"
		c.links = map[string]string{agentLink: a.id.String()}
		c.causes, c.catchAllsOnly = slices.Clip(sameAgent[a.id]), a.runs < room.FailingAfter
		sameAgent[a.id] = append(sameAgent[a.id], notify.CaseID{Condition: condition.RoomAgentFailing.Name, Key: c.Key})
		v.add(condition.RoomAgentFailing, c)
	}
	return err
}
