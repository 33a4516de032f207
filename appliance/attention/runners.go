package attention

import (
	"slices"
	"time"

	"signalbox/appliance/attention/condition"
	"signalbox/appliance/notify"
	"signalbox/appliance/room/connection"
)

// offlineRunners finds the runners that are meant to be always on and are not connected. Each has a case in each of its rooms,
// because a rule's owner may be able to read only some of them. The first stands for the others.
func (v survey) offlineRunners() error {
	runners, err := selectAlwaysOnRunners(v.tx)
	for i := 0; err == nil && i < len(runners); i++ {
		err = v.offlineRunner(runners[i])
	}
	return err
}

func (v survey) offlineRunner(a roomAgent) error {
	if v.isAttached(a.no) {
		v.began.Delete(a.id)
		return nil
	}
	first, _ := v.began.LoadOrStore(a.id, v.tx.Now())
	since := first.(time.Time)
	rooms, err := selectRoomsOf(v.tx, *v.query.InRooms, a.no)
	var sameOutage []notify.CaseID
	for _, r := range rooms {
		c := Concern{Key: runnerCase(a, r).Key, ID: r.id, RoomID: r.id, Name: a.name, Since: since,
			Title:  "the runner of agent " + a.name + " is offline",
			Detail: "it cannot respond in " + r.name + " until you start it again",
			Next:   "signalbox roomagents show " + a.id.String()}
		c.links = map[string]string{agentLink: a.id.String()}
		c.pending = v.tx.Now().Sub(since) < v.src.OfflineGrace
		c.causes = slices.Clip(sameOutage)
		if len(sameOutage) == 0 {
			v.add(condition.RunnerOffline, c)
		} else {
			v.addCase(condition.RunnerOffline, c)
		}
		sameOutage = append(sameOutage, runnerCase(a, r))
	}
	return err
}

func runnerCase(a roomAgent, r roomRef) notify.CaseID {
	return notify.CaseID{Condition: condition.RunnerOffline.Name, Key: "runner-" + a.id.String() + "-" + r.id.String()}
}

// runnerOutage names the cases that explain why an agent does not listen. There are none unless it has a runner that is always on.
func (v survey) runnerOutage(a roomAgent) (cases []notify.CaseID, err error) {
	if !v.watching || !a.isAlwaysOn {
		return nil, nil
	}
	rooms, err := selectRoomsOf(v.tx, *v.query.InRooms, a.no)
	for _, r := range rooms {
		cases = append(cases, runnerCase(a, r))
	}
	return cases, err
}

func (v survey) isAttached(agentNo int64) bool {
	return slices.ContainsFunc(v.src.Connections.List(agentNo), func(c connection.Info) bool { return c.Attached })
}

func (v survey) endOfflineRunner(_ notify.Subject, _ liveRoom, a roomAgent) (notify.Ending, error) {
	if v.isAttached(a.no) {
		return recovered("Resolved: the runner of agent "+a.name+" is back", ""), nil
	}
	return removed("", "The agent is no longer meant to be always on, or its owner is disabled. It is still not connected."), nil
}
