package attention

import (
	"fmt"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
)

// maxFires is where the count of waiting fires stops.
const maxFires = 1000

// agents makes one line of an agent and the commands that wait for it: they have one cause.
func (v survey) agents() error {
	if !v.sees(condition.AgentOffline) { // both conditions name the agent
		return nil
	}
	agents, err := selectAwaitedAgents(v.tx, v.project.No)
	now := v.tx.Now()
	for _, a := range agents {
		// After a start, agents get the whole grace to come back.
		offline := a.state == agent.Offline && min(now.Sub(a.offlineAt), now.Sub(v.start)) >= v.src.OfflineGrace
		awaited := a.commands > 0 && (a.state != agent.Online || now.Sub(a.issuedAt) >= patience) && v.sees(condition.CommandWaiting)
		c := Concern{Key: "agent-" + a.id.String(), Name: a.name}
		waiting := human.Plural(a.commands, "command waits", "commands wait")
		if awaited {
			c.Level, c.Count, c.Until, c.Detail = condition.Expiring, a.commands, a.timeoutAt, waiting+" for it"
		}
		switch {
		case offline:
			c.ID, c.Since = a.id, a.offlineAt
			v.add(condition.AgentOffline, c)
		case awaited:
			c.ID, c.Since, c.Title = a.oldest, a.issuedAt, waiting+" for agent "+a.name
			c.Detail = "the agent is " + string(a.state)
			if a.state == agent.Unknown {
				c.Detail = "the agent has never connected"
			}
			v.add(condition.CommandWaiting, c)
		}
	}
	return err
}

// fires makes one line for each engine, since any agent of that engine ends the wait.
func (v survey) fires() error {
	for engine := ""; ; {
		f, found, err := selectWaitingFires(v.tx, v.project.No, engine, maxFires+1)
		if err != nil || !found {
			return err
		}
		engine = f.engine
		if f.held { // the server has just started, and agents are on their way back
			continue
		}
		waiting := human.Plural(f.fires, "scheduled run waits", "scheduled runs wait")
		if f.fires > maxFires {
			waiting = fmt.Sprintf("more than %d scheduled runs wait", maxFires)
		}
		detail := "schedule " + f.schedule
		if f.schedules > 1 {
			detail += " and " + human.Plural(f.schedules-1, "other", "others")
		}
		outage, err := fire.Outage(v.tx, fire.Group{ProjectNo: v.project.No, Engine: engine})
		if err != nil {
			return err
		}
		title := waiting + " for an online " + engine + " agent"
		if outage != "" {
			title = waiting + " for the " + engine + " broker"
		}
		v.add(condition.FireBuffered, Concern{Key: "fires-" + uuid.NewSHA1(v.project.ID, []byte(engine)).String(),
			ID: f.oldest, Name: f.schedule, Title: title, Detail: detail,
			Count: f.fires, Since: f.since, Until: f.until})
	}
}

func (v survey) schedules() error {
	broken, err := selectBrokenSchedules(v.tx, v.project.No, maxConcerns+1)
	for _, s := range broken {
		v.add(condition.CircuitBreaker, Concern{ID: s.id, Name: s.name, Detail: s.reason, Since: s.since})
	}
	return err
}

func (v survey) rules() error {
	stopped, err := rule.StoppedRules(v.tx, v.project.No)
	for _, r := range stopped {
		v.add(condition.AutomationStopped, Concern{ID: r.ID, Name: r.Name, Detail: r.StoppedWhy, Since: r.StoppedAt})
	}
	return err
}

func (v survey) queues() error {
	queues, err := v.unservedQueues()
	for _, q := range queues {
		c := Concern{ID: q.ID, Name: q.Name, Detail: "its last worker is gone", Since: q.Since}
		if q.PendingCount != nil {
			c.Count, c.Detail = *q.PendingCount, human.Plural(*q.PendingCount, "task waits", "tasks wait")+" in it"
		}
		v.add(condition.QueueUnserved, c)
	}
	return err
}

func (v survey) channels() error {
	channels, err := selectUndelivered(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	for _, c := range channels {
		failing := Concern{Key: "channel-" + c.id.String(), ID: c.oldest, Name: c.name,
			Title: human.Plural(c.notifications, "notification has", "notifications have") + " not reached " + c.name, Detail: c.lastError,
			Count: c.notifications, Since: c.since}
		if c.dropped > 0 {
			failing.stage = "dropped"
		} else {
			failing.notTo = c.id // it would get the alert together with the messages that it is said to lack
		}
		v.add(condition.ChannelFailing, failing)
	}
	return err
}

func (v survey) catchAlls() error {
	rules, err := v.src.Notifications.Ownerless(v.tx, v.project.No)
	for _, r := range rules {
		detail := "the key or account that saved it is no longer valid; save the rule again"
		if r.Channel != "" {
			detail = "the key or account that set up channel " + r.Channel + " is no longer valid; save the channel's settings again"
		}
		v.add(condition.CatchAllOwnerless, Concern{ID: r.RuleID, Name: r.RuleName, Detail: detail, Count: 1,
			Title: "notification rule " + r.RuleName + " now reports only its own project"})
	}
	return err
}
