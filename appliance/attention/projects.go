package attention

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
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
		return recovered("", "The channel has accepted its messages, or later ones that replace them."), err
	}
	return expired, err
}

func (v survey) catchAlls() error {
	rules, err := v.src.Notifications.Ownerless(v.tx, v.project.No)
	for _, r := range rules {
		v.add(condition.CatchAllOwnerless, ownerless(r))
	}
	return err
}

func ownerless(r notify.OwnerlessRule) Concern {
	c := Concern{ID: r.RuleID, Name: r.RuleName, Count: 1, Title: "notification rule " + r.RuleName + " now reports only its own project"}
	var lost []string
	if r.Itself {
		lost = append(lost, "rule "+r.RuleName)
	}
	var advice string
	for _, channel := range r.Channels {
		lost = append(lost, "channel "+channel.Name)
		if channel.CanBeTakenOver() {
			advice += " Before you take over, check that channel " + channel.Name + " (" + channel.Target + ") still leads to the right people."
			continue
		}
		advice += " E-mail channel " + channel.Name + " cannot be taken over: enter its settings again."
	}
	if !r.Itself && !slices.ContainsFunc(r.Channels, func(c notify.Channel) bool { return c.CanBeTakenOver() }) {
		c.Next = "signalbox notifications channels update " + r.Channels[0].ID.String() + " --help"
	}
	c.Detail = "The key or account that saved " + strings.Join(lost, " and ") + " is no longer valid." + advice
	c.headline = "alerts about rooms, the archive and the server have stopped: notification " + lost[0] + " has lost its owner"
	c.explanation = "Only alerts about the rule's own project are still sent. " + c.Detail
	return c
}

func (v survey) endOfOwnerless(ctx context.Context, x notify.Subject) (notify.Ending, error) {
	rules, err := v.src.Notifications.Rules(ctx, v.project.No)
	i := slices.IndexFunc(rules, func(r notify.Rule) bool { return r.ID == x.ID && r.IsEnabled && r.Trigger == notify.NeedsAttention })
	if i < 0 {
		return removed("", "The rule has been disabled, deleted or given another trigger."), err
	}
	name := "notification rule " + rules[i].Name
	if optional.Value(rules[i].CoversServer) {
		return recovered(name+" sends all alerts again", ""), err
	}
	return removed(name+" sends only some alerts", "It leaves out what the owners of the rule and its channels may not read."), err
}
