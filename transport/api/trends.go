package api

import (
	"cmp"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

const (
	shownSeries    = 10
	maxTrendGroups = 500
)

func trendRoutes() []route {
	return section{title: "Trends", readers: access.Viewer}.of(
		route{at: "GET /projects/{slug}/trends", id: "getTrend", resource: "stats", op: withQuery[shape.TrendQuery, shape.Trend]((*API).getTrend),
			about: "Get throughput, failures, runtimes and queue depths over time. Depths are null without `queues:read`."},
		route{at: "GET /projects/{slug}/trends/failures", id: "getFailureTrends", resource: "failures",
			op:    withQuery[deferred[shape.FailureTrendsQuery], shape.FailureTrends]((*API).getFailureTrends),
			about: "Count failures over time, by failure group."},
	)
}

func trendRange(q shape.TrendRange) trend.Range {
	return trend.Range{Since: q.Since.Time(), Until: q.Until.Time(), Last: q.Last.Duration(), Step: q.Step.Duration()}
}

func (a *API) getTrend(c *call, q shape.TrendQuery) (out shape.Trend, err error) {
	ask := trend.Query{Range: trendRange(q.TrendRange), By: trend.Dimension(q.By), Name: q.Name, Engine: q.Engine, Order: trend.Order(q.Sort),
		Limit: *cmp.Or(q.Limit, new(shownSeries))}
	noDepths := c.mayHere("queues", false, access.Viewer)
	if noDepths != nil && ask.Order == trend.Deepest {
		return out, noDepths
	}
	t, err := a.Trends.Read(c.Context(), c.project.No, ask)
	if err != nil {
		return out, err
	}
	show := func(s *trend.Series) shape.TrendSeries { return showSeries(s, noDepths == nil) }
	out = shape.Trend{TrendWindow: showWindow(t.Window), Total: show(&t.Total), Series: each(t.Series, show), Names: t.Names}
	gaps, err := a.Records.Gaps(c.Context(), c.project.No, out.From.Std(), out.Until.Std())
	if gaps.Count > 0 {
		out.Gaps = new(showGaps(gaps))
	}
	return out, err
}

func (a *API) getFailureTrends(c *call, query deferred[shape.FailureTrendsQuery]) (out shape.FailureTrends, err error) {
	q, checks := query.decode()
	var ids []uuid.UUID
	for _, text := range q.IDs {
		id, err := uuid.Parse(text)
		if err != nil || len(ids) == maxTrendGroups {
			checks.Bad("id", "must be a UUID, and be given at most %d times", maxTrendGroups)
			break
		}
		ids = append(ids, id)
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	window, groups, err := a.Trends.Failures(c.Context(), c.project.No, trendRange(q.TrendRange), ids)
	if err != nil {
		return out, err
	}
	out = shape.FailureTrends{TrendWindow: showWindow(window), Groups: map[string][]int64{}}
	for id, counts := range groups {
		out.Groups[id.String()] = counts
	}
	return out, nil
}

func showWindow(w trend.Window) shape.TrendWindow {
	return shape.TrendWindow{From: shape.Time(w.From), Until: shape.Time(w.Until()), StepSeconds: int64(w.Step / time.Second),
		CountedSince: instant(w.CountedSince)}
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
	out := shape.TrendSeries{Name: s.Name, Engine: optional.Of(s.Engine), Finished: s.Succeeded + s.Failed, Succeeded: s.Succeeded, Failed: s.Failed,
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
