package rule

import (
	"strings"
	"time"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
)

// brokerOutage says why the agent cannot use the broker of the run's engine; "" if nothing is known against it.
func (t turn) brokerOutage(agentNo int64) (string, error) {
	reach, err := broker.SelectReach(t.tx, t.run.ProjectNo, t.run.Engine)
	return reach.Outage(agentNo), err
}

// awaitBroker leaves the run waiting with that outcome, or ends it once it has waited too long. since is from when it could have acted.
func (t turn) awaitBroker(outage string, since time.Time, outcome string) error {
	if t.tx.Now().Sub(since) >= patience {
		return t.failInOutage("it has waited " + human.CompactDuration(patience) + ", and " + outage)
	}
	return t.wait(t.tx.Now().Add(lookAgain), outcome)
}

// failCommand ends a run whose command has failed. That counts against the rule unless the broker is to blame.
func (t turn) failCommand(cmd command.Command, why string) error {
	outage, err := t.brokerOutage(cmd.AgentNo)
	if err != nil {
		return err
	}
	if outage != "" || command.BlamesBroker(optional.Value(cmd.Error)) {
		return t.failInOutage(why)
	}
	return t.fail(why)
}

// failInOutage notifies the rule's channels, because no circuit breaker will draw attention to the run.
func (t turn) failInOutage(why string) error {
	if err := t.giveUp(strings.TrimRight(why, ". \n")); err != nil {
		return err
	}
	return t.end(Failed, why)
}
