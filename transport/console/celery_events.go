package console

import (
	"net/http"
	"time"

	"signalbox/transport/api/shape"
)

// needsAgent stands where the buttons would be, in a project that has only Celery's events.
const needsAgent = "Signalbox only listens to Celery’s events. To retry and cancel, let it control the broker, or add an agent to your workers."

const schedulesNeedAgent = "Running schedules needs an agent in your workers."

// agentOffer is the data of the partial "needs-agent".
type agentOffer struct{ Text, URL string }

// withoutControl is withoutAgent for what the server can also do by itself.
func (v *visit) withoutControl() (*agentOffer, error) {
	if b, err := v.celeryBroker(); b == nil || b.Control {
		return nil, err
	}
	return v.withoutAgent(needsAgent)
}

// withoutAgent returns nil if the project has an agent, or the visitor may not know.
func (v *visit) withoutAgent(text string) (*agentOffer, error) {
	var agents *[]shape.Agent
	if err := v.getIfAllowed(v.api("agents"), &agents); err != nil || agents == nil || len(*agents) > 0 {
		return nil, err
	}
	b, err := v.celeryBroker()
	if b == nil || b.Events == nil {
		return nil, err
	}
	return &agentOffer{text, v.firstAgent().URL}, nil
}

// celeryBroker returns nil if there is none, or the visitor may not know.
func (v *visit) celeryBroker() (*shape.Broker, error) {
	var all shape.Brokers
	err := v.getIfAllowed(v.api("brokers"), &all)
	for i := range all.Items {
		if all.Items[i].Engine == "celery" {
			return &all.Items[i], err
		}
	}
	return nil, err
}

// eventsOffer returns the URL of the form that turns on Celery's events; "" if they are on, or the visitor may not do that.
func (v *visit) eventsOffer() (string, error) {
	b, err := v.celeryBroker()
	switch {
	case err != nil, !v.may(http.MethodPost, v.api("brokers")), b != nil && b.Events != nil:
		return "", err
	case b != nil:
		return query(v.projectURL("brokers", b.ID, "edit"), "events", "true"), nil
	}
	return v.projectURL("brokers", "new"), nil
}

// eventNotes is what a list of tasks must say about Celery's events.
type eventNotes struct {
	Listening bool
	Gap       *shape.EventGap // the latest, if it is of the last day
	Silent    []shape.Worker  // that send no task events
	URL       string          // of the broker, which lists all gaps
}

func (v *visit) eventNotes() (n eventNotes, err error) {
	b, err := v.celeryBroker()
	if b == nil || b.Events == nil {
		return n, err
	}
	n.Listening, n.URL = b.Events.State == "listening", v.projectURL("queues")+"#brokers"
	if gaps := b.Events.Gaps.Latest; len(gaps) > 0 && (gaps[0].Until == nil || v.c.Clock.Now().Sub(gaps[0].Until.Std()) < 24*time.Hour) {
		n.Gap = &gaps[0]
	}
	var online shape.WorkerPage
	q := shape.WorkersQuery{State: "online", FleetQuery: shape.FleetQuery{Engine: b.Engine, Paged: true, PageQuery: shape.PageQuery{Limit: pageRows}}}
	err = v.getIfAllowed(apiQuery(v.api("workers"), q), &online)
	for _, w := range online.Items {
		if w.EventsOff {
			n.Silent = append(n.Silent, w)
		}
	}
	return n, err
}
