package api

import (
	"strings"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
)

func brokerRoutes() []route {
	return section{title: "Brokers", resource: "queues", readers: access.Viewer, writers: access.Admin}.of(
		route{at: "GET /projects/{slug}/brokers", id: "listBrokers", op: noInput[shape.Brokers]((*API).listBrokers),
			about: "List the brokers that the server reads, and the outages that agents report."},
		route{at: "POST /projects/{slug}/brokers", id: "setBroker", also: []int{429}, op: withBody[shape.SetBroker, shape.Broker]((*API).setBroker),
			about: "Set up or change the [broker](agents.md#connect-a-broker) of an engine. It is read at once, and stored even if it is unreachable. " +
				"Shares the rate limit of test messages."},
		route{at: "DELETE /projects/{slug}/brokers/{id:uuid}", id: "removeBroker", op: noInput[none]((*API).removeBroker),
			about: "Stop reading a broker, and delete its URL."},
	)
}

func showBroker(b *broker.Broker) shape.Broker {
	out := shape.Broker{ID: b.ID.String(), Engine: b.Engine, Kind: string(b.Kind), Target: b.Target, KeyPrefix: b.KeyPrefix,
		Separator: b.Separator, Queues: texts(b.Queues), Control: b.Control, State: "connected", Warning: optional.Of(b.Warning),
		CheckedAt: shape.Time(b.CheckedAt), CreatedAt: shape.Time(b.CreatedAt), UpdatedAt: shape.Time(b.UpdatedAt)}
	if b.Error != "" {
		out.State, out.Error, out.FailingSince = "unreachable", new("the broker "+b.Error), maybe(&b.FailingSince)
		out.NeverRead = b.NeverRead
	} else if why := b.Writes.Refusal(); why != "" {
		out.Warning = new(strings.TrimSpace("The broker refuses new tasks: " + why + " " + b.Warning))
	}
	if warning := b.Reports.Warning(); warning != "" {
		out.Warning = new(strings.TrimSpace(warning + " " + optional.Value(out.Warning)))
	}
	if b.Events {
		out.Events = &shape.BrokerEvents{State: task.StreamInterrupted, Since: maybe(optional.Of(b.Stream.Since)),
			Problem: optional.Of(b.Stream.Problem), Gaps: showGaps(b.Gaps)}
		if b.Stream.State == task.StreamListening {
			out.Events.State = task.StreamListening
		}
	}
	return out
}

func showGaps(gaps task.Gaps) shape.EventGaps {
	return shape.EventGaps{Count: gaps.Count, Seconds: gaps.Duration.Round(time.Millisecond).Seconds(),
		Latest: each(gaps.Latest, func(g *task.Gap) shape.EventGap {
			return shape.EventGap{Since: shape.Time(g.Since), Until: maybe(optional.Of(g.Until)), Cause: g.Cause}
		})}
}

func showBrokerReport(o *broker.Outage) shape.BrokerReport {
	return shape.BrokerReport{AgentID: o.ID.String(), Agent: o.Name, Engine: optional.Of(o.Engine), Title: o.Title, Detail: o.Detail,
		FailingSince: shape.Time(o.Since)}
}

func (a *API) listBrokers(c *call) (shape.Brokers, error) {
	brokers, reported, err := a.Brokers.Status(c.Context(), c.project.No)
	return shape.Brokers{Items: each(brokers, showBroker), Reports: each(reported, showBrokerReport)}, err
}

func (a *API) setBroker(c *call, in shape.SetBroker) (shape.Broker, error) {
	if err := c.countIn(a.opts.ChannelTests); err != nil {
		return shape.Broker{}, err
	}
	b, err := a.Brokers.Set(c.Context(), c.who, c.project, broker.Change{Engine: in.Engine, URL: secret.NewText(in.URL), CA: in.CA,
		KeyPrefix: in.KeyPrefix, Separator: in.Separator, Queues: in.Queues, Events: in.Events, Control: in.Control})
	return showBroker(&b), err
}

func (a *API) removeBroker(c *call) (none, error) {
	return none{}, a.Brokers.Remove(c.Context(), c.who, c.project.No, c.id("id"))
}
