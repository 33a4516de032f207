package attention

import (
	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
)

// pastOutages names every case that may have held up an engine's work until now. Few of them are open, if any.
func (v survey) pastOutages(engine string) (outages []notify.CaseID, err error) {
	if !v.watching {
		return nil, nil
	}
	workers, err := task.RecentWorkers(v.tx, v.project.No)
	if err != nil {
		return nil, err
	}
	agents, queues, err := selectAgentsAndQueues(v.tx, v.project.No, engine)
	outages = append(outages, v.brokerCase(engine), v.refusalCase(engine), v.waitingRunsCase(engine))
	for i := range workers {
		if workers[i].Engine == engine {
			outages = append(outages, caseOf(condition.WorkerOffline, workers[i].ID))
		}
	}
	for _, id := range agents {
		outages = append(outages, agentCase(condition.AgentOffline, id))
	}
	for _, id := range queues {
		outages = append(outages, caseOf(condition.QueueUnserved, id), caseOf(condition.QueueStalled, id))
	}
	return outages, err
}
