package attention

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// maxFires is where the count of waiting fires stops.
const maxFires = 1000

// survey is one look at one project.
type survey struct {
	*Service
	tx      store.Reader
	project access.Project
	query   Query
	list    *List
}

func (s *Service) ofProjects(ctx context.Context, q Query, l *List) error {
	projects, err := s.src.Access.ListProjects(ctx, false)
	if err != nil {
		return err
	}
	return s.src.Store.View(ctx, func(tx store.Reader) error {
		for _, p := range projects {
			if q.Project != "" && q.Project != p.Slug {
				continue
			}
			v := survey{s, tx, p, q, l}
			for _, part := range []struct {
				resource string
				find     func() error
			}{{"failures", v.failures}, {"agents", v.agents}, {"schedules", v.fires}, {"schedules", v.schedules},
				{"schedules", v.overdueSchedules}, {"tasks", v.lost}, {"commands", v.rulesToReview},
				{"rules", v.rules}, {"workers", v.workers}, {"queues", v.queues}, {"queues", v.brokers}, {"notifications", v.channels}} {
				if !q.reads(part.resource, &p.ID) {
					continue
				}
				if err := part.find(); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (v survey) add(c Concern) { v.list.add(v.inProject(c)) }

func (v survey) inProject(c Concern) Concern {
	c.Project = v.project.Slug
	c.Next += " --project " + v.project.Slug
	return c
}

// agents makes one line of an agent and the commands that wait for it: they have one cause.
func (v survey) agents() error {
	agents, err := selectAwaitedAgents(v.tx, v.project.No)
	now := v.tx.Now()
	for _, a := range agents {
		// After a start, agents get the whole grace to come back.
		offline := a.state == agent.Offline && min(now.Sub(a.offlineAt), now.Sub(v.start)) >= v.src.OfflineGrace
		awaited := a.commands > 0 && (a.state != agent.Online || now.Sub(a.issuedAt) >= patience) && v.query.reads("commands", &v.project.ID)
		c := Concern{Key: "agent-" + a.id.String(), Name: a.name, Level: Waiting, Count: 1}
		waiting := human.Plural(a.commands, "command waits", "commands wait")
		if awaited {
			c.Level, c.Count, c.Until, c.Detail = Expiring, a.commands, a.timeoutAt, waiting+" for it"
		}
		switch {
		case offline:
			c.Kind, c.Of, c.ID, c.Since = notify.AgentOffline, "agent", a.id, a.offlineAt
			c.Title, c.Next = "agent "+a.name+" is offline", "signalbox agents show "+a.id.String()
		case awaited:
			c.Kind, c.Of, c.ID, c.Since = CommandWaiting, "command", a.oldest, a.issuedAt
			c.Title, c.Next = waiting+" for agent "+a.name, "signalbox commands explain "+a.oldest.String()
			c.Detail = "the agent is " + string(a.state)
			if a.state == agent.Unknown {
				c.Detail = "the agent has never connected"
			}
		default:
			continue
		}
		v.add(c)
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
		v.add(Concern{Key: "fires-" + uuid.NewSHA1(v.project.ID, []byte(engine)).String(), Kind: notify.FireBuffered, Level: Expiring,
			Of: "fire", ID: f.oldest, Name: f.schedule, Title: waiting + " for an online " + engine + " agent", Detail: detail,
			Next: "signalbox fires explain " + f.oldest.String(), Count: f.fires, Since: f.since, Until: f.until})
	}
}

func (v survey) schedules() error {
	broken, err := selectBrokenSchedules(v.tx, v.project.No, maxConcerns+1)
	for _, s := range broken {
		v.add(Concern{Kind: notify.CircuitBreaker, Level: Held, Of: "schedule", ID: s.id, Name: s.name,
			Title: "schedule " + s.name + " was turned off", Detail: s.reason,
			Next: "signalbox schedules explain " + s.id.String(), Count: 1, Since: s.since})
	}
	return err
}

func (v survey) rules() error {
	stopped, err := rule.StoppedRules(v.tx, v.project.No)
	for _, r := range stopped {
		v.add(Concern{Kind: notify.AutomationStopped, Level: Held, Of: "rule", ID: r.ID, Name: r.Name,
			Title: "automation rule " + r.Name + " was stopped", Detail: r.StoppedWhy,
			Next: "signalbox rules show " + r.ID.String(), Count: 1, Since: r.StoppedAt})
	}
	return err
}

func (v survey) queues() error {
	queues, err := v.unservedQueues()
	for _, q := range queues {
		c := Concern{Kind: notify.QueueUnserved, Level: Waiting, Of: "queue", ID: q.ID, Name: q.Name,
			Title: "queue " + q.Name + " has no worker", Detail: "its last worker is gone", Next: "signalbox workers",
			Count: 1, Since: q.Since}
		if q.PendingCount != nil {
			c.Count, c.Detail = *q.PendingCount, human.Plural(*q.PendingCount, "task waits", "tasks wait")+" in it"
		}
		v.add(c)
	}
	return err
}

func (v survey) channels() error {
	channels, err := selectUndelivered(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	for _, c := range channels {
		v.add(Concern{Key: "channel-" + c.id.String(), Kind: ChannelFailing, Level: Failing, Of: "notification", ID: c.oldest, Name: c.name,
			Title: human.Plural(c.notifications, "notification has", "notifications have") + " not reached " + c.name, Detail: c.lastError,
			Next: "signalbox notifications show " + c.oldest.String(), Count: c.notifications, Since: c.since})
	}
	return err
}
