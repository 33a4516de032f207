package attention

import (
	"fmt"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// maxFires is where the count of waiting fires stops.
const maxFires = 1000

// fires makes one line for each engine, since any agent of that engine ends the wait.
func (v survey) fires() error {
	for engine := ""; ; {
		f, found, err := selectWaitingFires(v.tx, v.project.No, engine, maxFires+1)
		if err != nil || !found {
			return err
		}
		engine = f.engine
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
		c := Concern{Key: v.waitingRunsCase(engine).Key, ID: f.oldest, Name: f.schedule, Title: title, Detail: detail,
			Count: f.fires, Since: f.since, Until: f.until}
		c.pending = f.held // the server has just started, and agents are on their way back
		c.group = engine
		c.links = map[string]string{"schedule": f.schedule, "schedule_id": f.scheduleID.String(),
			"scheduled_for": f.scheduledFor.UTC().Format(time.RFC3339)}
		c.causes, err = v.enginesAgents(engine)
		if err != nil {
			return err
		}
		c.causes = append(c.causes, v.brokerCase(engine))
		v.add(condition.FireBuffered, c)
	}
}

func (v survey) waitingRunsCase(engine string) notify.CaseID {
	return notify.CaseID{Condition: condition.FireBuffered.Name, Key: "fires-" + uuid.NewSHA1(v.project.ID, []byte(engine)).String()}
}

func (v survey) endOfWaitingRuns(x notify.Subject) (notify.Ending, error) {
	sent, err := runWasSent(v.tx, x.ID)
	if sent {
		return recovered("scheduled runs go to an agent again", ""), err
	}
	return removed("", "The runs were not sent: they have expired, were skipped, or their schedule is gone."), err
}

func (v survey) schedules() error {
	broken, err := selectBrokenSchedules(v.tx, v.project.No, v.limit())
	for _, s := range broken {
		c := Concern{ID: s.id, Name: s.name, Detail: s.reason, Since: s.since}
		c.links = map[string]string{"schedule": s.name}
		v.add(condition.CircuitBreaker, c)
	}
	return err
}

func (v survey) rules() error {
	stopped, err := rule.StoppedRules(v.tx, v.project.No)
	for _, r := range stopped {
		c := Concern{ID: r.ID, Name: r.Name, Detail: r.StoppedWhy, Since: r.StoppedAt}
		c.links = map[string]string{"automation_rule_id": r.ID.String(), "automation_rule": r.Name}
		c.reword = func(o *notify.Occurrence) { o.SentTo = r.Channels }
		v.add(condition.AutomationStopped, c)
	}
	return err
}

func (v survey) channels() error {
	channels, err := selectUndelivered(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	for _, c := range channels {
		failing := Concern{Key: "channel-" + c.id.String(), ID: c.oldest, Name: c.name,
			Title: human.Plural(c.notifications, "notification has", "notifications have") + " not reached " + c.name, Detail: c.lastError,
			Count: c.notifications, Since: c.since}
		failing.links = map[string]string{"channel_id": c.id.String()}
		if c.dropped > 0 {
			failing.stage = "dropped"
		} else {
			failing.notTo = c.id // it would get the alert together with the messages that it is said to lack
		}
		v.add(condition.ChannelFailing, failing)
	}
	return err
}

// endOfChannelFailure sends no all-clear a day after a drop, when that is no longer listed.
func (v survey) endOfChannelFailure(x notify.Subject) (notify.Ending, error) {
	id, _ := uuid.Parse(x.Links["channel_id"]) // without one there is no such channel
	isEnabled, delivers, err := selectChannelState(v.tx, id)
	switch {
	case !isEnabled:
		return removed("", "The channel has been disabled or deleted."), err
	case delivers && !hasLasted(x, overFor, v.tx.Now()):
		return recovered("", "The channel has accepted its messages."), err
	}
	return expired, err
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
