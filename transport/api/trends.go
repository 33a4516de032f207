package api

import (
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/trend"
	"signalbox/transport/api/shape"
)

const (
	groupTrends = "Trends"

	shownSeries    = 10
	maxTrendGroups = 500
	// maxTrendName is where ingest cuts the name of a task, the longest kind.
	maxTrendName = 500
)

func trendRoutes() []route {
	const when = "`last` (default 24h) or `since`; `until`; `step` 1m, 10m, 1h or 6h (default: the finest that fits)"
	return []route{
		{method: "GET", path: "/projects/{slug}/trends", resource: "stats", role: access.Viewer, handle: (*API).getTrend,
			doc: doc{group: groupTrends, query: when + "; `by` task, queue or worker; `name` of one of these; `sort` finished, " +
				"failed, runtime or depth; `limit` 1..250 series, default 10",
				answer: "200 `{from, until, step_seconds, counted_since, total, series, names}`; total and each series: `{name, " +
					"finished, succeeded, failed, retried, failure_rate, p50_ms, p95_ms, max_depth, points: {finished, failed, " +
					"retried, p50_ms, p95_ms, depth}}`. Depths are null without `queues:read`"}},
		{method: "GET", path: "/projects/{slug}/trends/failures", resource: "failures", role: access.Viewer,
			handle: (*API).getFailureTrends,
			doc: doc{group: groupTrends, query: when + "; `id` of a failure group, up to 500 times",
				answer: "200 `{from, until, step_seconds, counted_since, groups: {id: [failures in each step]}}`"}},
	}
}

func trendRange(q *query) trend.Range {
	return trend.Range{Since: q.time("since"), Until: q.time("until"), Last: q.span("last"), Step: q.span("step")}
}

func (a *API) getTrend(w http.ResponseWriter, c *call) error {
	q := c.query()
	ask := trend.Query{Range: trendRange(q), By: trend.Dimension(q.oneOf("by", "task", "queue", "worker")),
		Name: q.text("name", maxTrendName), Order: trend.Order(q.oneOf("sort", "finished", "failed", "runtime", "depth")),
		Limit: q.number("limit", shownSeries, trend.MaxNames)}
	if err := q.err(); err != nil {
		return err
	}
	noDepths := c.mayHere("queues", false, access.Viewer)
	if noDepths != nil && ask.Order == trend.Deepest {
		return noDepths
	}
	t, err := a.Trends.Read(c.Context(), c.project.No, ask)
	if err != nil {
		return err
	}
	show := func(s *trend.Series) shape.TrendSeries { return showSeries(s, noDepths == nil) }
	return reply(w, c, http.StatusOK, shape.Trend{TrendWindow: showWindow(t.Window), Total: show(&t.Total),
		Series: each(t.Series, show), Names: t.Names})
}

func (a *API) getFailureTrends(w http.ResponseWriter, c *call) error {
	q := c.query()
	r := trendRange(q)
	var ids []uuid.UUID
	for _, text := range q.values["id"] {
		id, err := uuid.Parse(text)
		if err != nil || len(ids) == maxTrendGroups {
			q.bad("id", "must be a UUID, and be given at most %d times", maxTrendGroups)
			break
		}
		ids = append(ids, id)
	}
	if err := q.err(); err != nil {
		return err
	}
	window, groups, err := a.Trends.Failures(c.Context(), c.project.No, r, ids)
	if err != nil {
		return err
	}
	out := shape.FailureTrends{TrendWindow: showWindow(window), Groups: map[string][]int64{}}
	for id, counts := range groups {
		out.Groups[id.String()] = counts
	}
	return reply(w, c, http.StatusOK, out)
}

func showWindow(w trend.Window) shape.TrendWindow {
	out := shape.TrendWindow{From: shape.Time(w.From), Until: shape.Time(w.Until()), StepSeconds: int64(w.Step / time.Second)}
	if !w.CountedSince.IsZero() {
		out.CountedSince = maybe(&w.CountedSince)
	}
	return out
}

func showSeries(s *trend.Series, depths bool) shape.TrendSeries {
	known := func(n *int64) *int64 {
		if *n == trend.Unknown {
			return nil
		}
		return n
	}
	depth := func(n *trend.Numbers) *int64 {
		if !depths {
			return nil
		}
		return known(&n.Depth)
	}
	out := shape.TrendSeries{Name: s.Name, Finished: s.Succeeded + s.Failed, Succeeded: s.Succeeded, Failed: s.Failed,
		Retried: s.Retried, P50MS: known(&s.P50MS), P95MS: known(&s.P95MS), MaxDepth: depth(&s.Numbers),
		Points: shape.TrendPoints{
			Finished: each(s.Points, func(n *trend.Numbers) int64 { return n.Succeeded + n.Failed }),
			Failed:   each(s.Points, func(n *trend.Numbers) int64 { return n.Failed }),
			Retried:  each(s.Points, func(n *trend.Numbers) int64 { return n.Retried }),
			P50MS:    each(s.Points, func(n *trend.Numbers) *int64 { return known(&n.P50MS) }),
			P95MS:    each(s.Points, func(n *trend.Numbers) *int64 { return known(&n.P95MS) }),
			Depth:    each(s.Points, depth),
		}}
	if out.Finished > 0 {
		out.FailureRate = new(float64(out.Failed) / float64(out.Finished))
	}
	return out
}
