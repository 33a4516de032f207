package fire

import (
	"slices"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// allTargets is SQLite's limit for no limit.
const allTargets = -1

func onlineTargets(tx store.Reader, g Group, limit int) ([]Target, error) {
	return fireTargets(tx, g.ProjectNo, g.Engine, limit)
}

// connectedTargets is onlineTargets without the agents that are cut off from their broker. Runs wait for those as for absent ones.
func connectedTargets(tx store.Reader, g Group, limit int) ([]Target, error) {
	reach, err := broker.SelectReach(tx, g.ProjectNo, g.Engine)
	if err != nil {
		return nil, err
	}
	if !reach.HasOutage() {
		return onlineTargets(tx, g, limit)
	}
	targets, err := onlineTargets(tx, g, allTargets)
	targets = slices.DeleteFunc(targets, func(t Target) bool { return reach.Outage(t.AgentNo) != "" })
	return targets[:min(limit, len(targets))], err
}

// Outage says in a clause why the online agents of a group cannot use their broker. It is "" if one can, or if none is online.
func Outage(tx store.Reader, g Group) (string, error) {
	reach, err := broker.SelectReach(tx, g.ProjectNo, g.Engine)
	if err != nil || !reach.HasOutage() {
		return "", err
	}
	targets, err := onlineTargets(tx, g, allTargets)
	isConnected := func(t Target) bool { return reach.Outage(t.AgentNo) == "" }
	if err != nil || len(targets) == 0 || slices.ContainsFunc(targets, isConnected) {
		return "", err
	}
	return reach.Outage(targets[0].AgentNo), nil
}

// failedInOutage reports whether a failed run says more about the broker than about its schedule.
func failedInOutage(tx store.Reader, fire Fire) (bool, error) {
	if fire.Status != AckedFailed {
		return false, nil
	}
	if command.BlamesBroker(optional.Value(fire.ErrorMessage)) {
		return true, nil
	}
	outage, err := Outage(tx, Group{fire.ProjectNo, fire.Engine})
	return outage != "", err
}

// noteOutages tells the views which of them are cut off from the engine's broker.
func noteOutages(tx store.Reader, g Group, agents []agentView) error {
	reach, err := broker.SelectReach(tx, g.ProjectNo, g.Engine)
	for i := range agents {
		agents[i].outages[g.Engine] = reach.Outage(agents[i].No)
	}
	return err
}
