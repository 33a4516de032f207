package console

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/transport/api/shape"
)

// projectHealth is the four figures of a project. One that the visitor may not read is zero.
type projectHealth struct {
	Slug, Name                               string
	Workers, Queues, Throughput, FailureRate nowCard
}

// Cards are the figures in their order.
func (h projectHealth) Cards() []nowCard {
	return []nowCard{h.Workers, h.Queues, h.Throughput, h.FailureRate}
}

func (v *visit) projectHealth(p shape.ProjectSummary) projectHealth {
	h := projectHealth{Slug: p.Slug, Name: p.Name}
	url := func(page string) string { return v.url("p", p.Slug, page) }
	if w := p.Workers; w != nil {
		h.Workers = nowCard{ID: "workers", Label: "Workers", URL: url("workers"), Value: number(w.Online) + " online"}
		switch {
		case w.Offline > 0:
			h.Workers.Alarm = number(w.Offline) + " offline"
		case w.Online > 0:
			h.Workers.Meaning = "none offline"
		}
	}
	if q := p.Queues; q != nil {
		h.Queues = queuesCard(*q)
		h.Queues.URL = url("queues")
	}
	if t := p.LastHour; t != nil {
		from := v.c.Clock.Now().Truncate(time.Minute).Add(time.Minute - time.Hour) // trends count whole minutes
		finished := query(url("tasks"), "since", instant(from).ISO, "time", task.TimeFinished)
		h.Throughput = nowCard{ID: "tasks", Label: "Throughput", URL: finished, Value: count(t.Finished, "task"),
			Meaning: "in the last hour"}
		h.FailureRate = nowCard{ID: "failed", Label: "Failure rate", URL: finished + "&state=failure",
			Value: percentText(t.FailureRate()), Meaning: number(t.Failed) + " failed in the last hour"}
		if t.Failed > 0 {
			h.FailureRate.Tone = "bad"
		}
	}
	return h
}

// queuesCard never shows an unknown depth as an empty queue.
func queuesCard(q shape.QueueSummary) nowCard {
	c := nowCard{ID: "queues", Label: "Queues", Value: number(q.Waiting) + " waiting", Meaning: "across " + count(q.Total, "queue")}
	switch {
	case q.Total == 0:
		c.Value, c.Meaning = absent, "none seen yet"
	case q.WithDepth == 0:
		c.Value, c.Meaning = count(q.Total, "queue"), "depth unknown"
	case q.WithDepth < q.Total:
		c.Meaning = "across " + count(q.WithDepth, "queue") + ", " + number(q.Total-q.WithDepth) + " unknown"
	}
	if q.Unserved != nil && *q.Unserved > 0 {
		c.Alarm = number(q.Unserved) + " without a worker"
	}
	return c
}

// addTrend draws the last hour of the visit's project.
func (h *projectHealth) addTrend(v *visit) error {
	var t *shape.Trend
	q := shape.TrendQuery{TrendRange: shape.TrendRange{Last: "1h", Step: "1m"}}
	if err := v.getIfAllowed(apiQuery(v.api("trends"), q), &t); err != nil || t == nil {
		return err
	}
	points := t.Total.Points
	h.Throughput.Spark = new(sparkOf("Finished tasks by minute", points.Finished, nil))
	h.FailureRate.Spark = new(sparkOf("Failed among finished tasks by minute", points.Finished, points.Failed))
	if t.CountedSince != nil {
		h.Throughput.Meaning, h.FailureRate.Meaning = "since the upgrade", number(t.Total.Failed)+" failed since the upgrade"
	}
	return nil
}
