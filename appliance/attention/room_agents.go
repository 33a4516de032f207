package attention

import (
	"slices"
	"time"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/appliance/room/connection"
)

// offlineRoomAgents finds the agents that are watched and are not connected. Each has a case in each of its rooms,
// because a rule's owner may be able to read only some of them. The first stands for the others.
func (v survey) offlineRoomAgents() error {
	agents, err := v.watchedRoomAgents()
	for i := 0; err == nil && i < len(agents); i++ {
		err = v.offlineRoomAgent(agents[i])
	}
	return err
}

func (v survey) watchedRoomAgents() ([]roomAgent, error) {
	agents, err := selectWatchedAgents(v.tx)
	return slices.DeleteFunc(agents, func(a roomAgent) bool { return !v.isWatched(a) }), err
}

// isWatched leaves out an agent that is not known to have connected: it may be a script that only posts.
func (v survey) isWatched(a roomAgent) bool {
	if !a.wantsWatch {
		return false
	}
	isReported := slices.ContainsFunc(v.reported(condition.RoomAgentOffline), func(x notify.Subject) bool { return linked(x, agentLink) == a.id })
	if isReported || len(v.src.Connections.List(a.no)) > 0 {
		v.connected.Store(a.id, true)
	}
	_, hasConnected := v.connected.Load(a.id)
	return a.hasRunner || hasConnected
}

func (v survey) offlineRoomAgent(a roomAgent) error {
	isOnline, err := v.isOnline(a.no)
	if isOnline && v.isSteady(a) || err != nil {
		v.began.Delete(a.id)
		return err
	}
	first, _ := v.began.LoadOrStore(a.id, v.tx.Now())
	since := first.(time.Time)
	mayWork, err := v.workTime(a)
	if err != nil {
		return err
	}
	rooms, err := selectRoomsOf(v.tx, *v.query.InRooms, a.no)
	var sameOutage []notify.CaseID
	for _, r := range rooms {
		c := Concern{Key: offlineAgentCase(a, r).Key, ID: r.id, RoomID: r.id, Name: a.name, Since: since,
			Title:  a.program() + " is offline",
			Detail: "it cannot respond in " + r.name + " until it is connected again",
			Next:   "signalbox roomagents show " + a.id.String()}
		grace := v.src.OfflineGrace
		switch {
		case isOnline:
			c.Title = a.program() + " has not stayed connected"
			c.Detail = "it has just connected, and counts as back after " + human.Span(steadyTime) + "; if it keeps restarting, see its log"
			grace += steadyTime
		case a.isSuspended:
			c.Title += ": its owner is disabled"
			c.Detail = "its key is refused; give the agent to somebody else with --hand-over-to and start it again, or delete it"
		case a.hasHostAtWork:
			c.Title = a.program() + " took a message and has not been heard since"
			c.Detail = "Signalbox cannot tell whether it still works on it, or has stopped"
		}
		c.links = map[string]string{agentLink: a.id.String()}
		c.pending, c.catchAllDelay = v.tx.Now().Sub(since) < grace, mayWork
		c.causes = slices.Clip(sameOutage)
		if len(sameOutage) == 0 {
			v.add(condition.RoomAgentOffline, c)
		} else {
			v.addCase(condition.RoomAgentOffline, c)
		}
		sameOutage = append(sameOutage, offlineAgentCase(a, r))
	}
	return err
}

// workTime is how long an MCP host that took a message may be silent before needs_attention rules report it. It makes no requests
// while it works, which often takes longer than its connection lasts. Another message cannot wait that long, since it would expire.
func (v survey) workTime(a roomAgent) (time.Duration, error) {
	if !a.hasHostAtWork || a.isSuspended {
		return 0, nil
	}
	unheard, err := v.unheard(a.no, v.src.Connections.List(a.no))
	if len(unheard) > 0 {
		return 0, err
	}
	return 25 * time.Minute, err
}

// steadyTime is how long a runner must stay connected to count as back. One that crashes at each start connects too.
const steadyTime = 20 * time.Second

func (v survey) isSteady(a roomAgent) bool {
	hasLasted := func(c connection.Info) bool { return c.LastBeat.Sub(c.AttachedAt) >= steadyTime }
	return !a.hasRunner || slices.ContainsFunc(v.src.Connections.List(a.no), hasLasted)
}

// program names what its owner has to start.
func (a roomAgent) program() string {
	if a.hasRunner {
		return "the runner of agent " + a.name
	}
	return "room agent " + a.name
}

func offlineAgentCase(a roomAgent, r roomRef) notify.CaseID {
	return notify.CaseID{Condition: condition.RoomAgentOffline.Name, Key: "offline-" + a.id.String() + "-" + r.id.String()}
}

// roomAgentOutage names the cases that explain why an agent does not listen. There are none unless it is watched.
func (v survey) roomAgentOutage(a roomAgent) (cases []notify.CaseID, err error) {
	if !v.watching || !v.isWatched(a) {
		return nil, nil
	}
	rooms, err := selectRoomsOf(v.tx, *v.query.InRooms, a.no)
	for _, r := range rooms {
		cases = append(cases, offlineAgentCase(a, r))
	}
	return cases, err
}

func (v survey) isOnline(agentNo int64) (bool, error) {
	conns := v.src.Connections.List(agentNo)
	if slices.ContainsFunc(conns, func(c connection.Info) bool { return c.Attached && !c.Idle }) {
		return true, nil
	}
	return v.hasActiveHost(agentNo, conns)
}

// hasActiveHost reports whether an MCP host asks for the agent's mentions, or works on one. It takes those of all rooms. A host asks
// for nothing while it works, so one that has died with a mention shows only when its connection lapses.
func (v survey) hasActiveHost(agentNo int64, conns []connection.Info) (bool, error) {
	for _, c := range conns {
		if c.Transport != connection.MCP || !c.Attached {
			continue
		}
		if !c.Idle {
			return true, nil
		}
		isBusy, err := awaitsHost(v.tx, agentNo, c.ConnectionID)
		if isBusy || err != nil {
			return isBusy, err
		}
	}
	return false, nil
}

func (v survey) endOfflineRoomAgent(_ notify.Subject, _ liveRoom, a roomAgent) (notify.Ending, error) {
	isOnline, err := v.isOnline(a.no)
	switch {
	case isOnline:
		return recovered(a.program()+" is back", ""), err
	case a.wantsWatch:
		return notify.Ending{}, err
	}
	return removed("", "The agent is no longer watched. It is still not connected."), err
}
