package console

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func trendRoutes() []route { return []route{show("/p/{slug}/trends", trendsPage)} }

const (
	trendRows   = 15
	trendCurves = 5 // as many as people tell apart by colour
	// liveTrendPoints bounds the points of a live chart: an update sends whole curves.
	liveTrendPoints = 300
)

var trendRanges = []option{{Value: "1h", Label: "Last hour"}, {Value: "6h", Label: "Last 6 hours"}, {Value: "24h", Label: "Last 24 hours"},
	{Value: "7d", Label: "Last 7 days"}, {Value: "30d", Label: "Last 30 days"}, {Value: "90d", Label: "Last 90 days"}}

type trendsData struct {
	*shape.Trend
	Filters       filters
	Breakdowns    []link
	Custom, Empty bool // the range is none of trendRanges; it has no numbers
	Cards         []trendCard
	Charts        []chart
	Steps         list[trendStep] // in place of charts and rows
	Switch        link            // between the two
	By            string
	Sorts         map[string]link
	Rows          []trendRow
	More          string
	Start         firstAgent
}

type trendCard struct{ ID, Label, Value, Meaning, Tone, URL string }

type trendRow struct {
	*shape.TrendSeries
	Label, Rate          string
	Spark                spark
	URL, Tasks, Failures string
}

type trendStep struct {
	From             time.Time
	Finished, Failed int64
	P50, P95, Depth  *int64
}

func trendsPage(v *visit) (*page, error) {
	by, name, when := v.value("by"), v.Form.Get("name"), v.trendRange()
	d := trendsData{Trend: new(shape.Trend), By: cmp.Or(by, "task")}
	limit := cmp.Or(v.value("limit"), strconv.Itoa(trendRows))
	if n, _ := strconv.Atoi(limit); n > pageRows {
		limit = strconv.Itoa(pageRows)
	}
	q := bind.Values(shape.TrendQuery{TrendRange: when, By: d.By, Name: name, Engine: v.value("engine"), Sort: v.value("sort")})
	q.Set("limit", limit) // as it was typed, so that the API reports a bad one
	if err := v.get(withQuery(v.api("trends"), q), d.Trend); err != nil {
		return nil, err
	}
	depths, err := v.trendDepths(d.Trend, by, name)
	if err != nil {
		return nil, err
	}
	period := d.choices(v, by, name)
	d.Cards = v.trendCards(d.Trend, d.By)
	if depths != nil && depths.Total.MaxDepth != nil {
		d.Cards = append(d.Cards, trendCard{ID: "depth", Label: "Queue depth", Value: number(depths.Total.MaxDepth),
			Meaning: "waiting at the peak", URL: v.projectURL("queues")})
	} else if d.Total.Finished+d.Total.Retried == 0 {
		d.Empty, d.Start = true, v.firstAgent()
	}
	p := &page{View: "trends", Data: &d, Title: cmp.Or(name, "Trends"), Lead: trendLead(&d.Total, period), CLI: v.trendCommand(d.By, name),
		Assets: []string{"vendor/uPlot.min.css", "trends/charts.css", "vendor/uPlot.iife.min.js", "trends/charts.js"}}
	if name != "" {
		p.Crumbs = []link{{Label: "Trends", URL: v.hereWith("name", "", "engine", "")}}
		if engine := v.value("engine"); engine != "" {
			p.Title += " (" + engine + ")"
		}
	}
	if v.value("as") == "table" {
		d.Steps, d.Switch = pageOfAll(v, trendSteps(d.Trend, depths)), link{Label: "Show charts", URL: v.hereWith("as", "")}
		return p, nil
	}
	d.Switch = link{Label: "Show as table", URL: v.hereWith("as", "table")}
	d.Charts = trendCharts(d.Trend, depths, by != "")
	d.table(v)
	p.Live = !d.Custom && d.StepSeconds < 3600 && len(d.Rows) <= trendRows+1 &&
		len(d.Charts[0].Curves)*len(d.Total.Points.Finished) <= liveTrendPoints
	return p, nil
}

// trendRange is the page's range. As in lists, since and until may be ages.
func (v *visit) trendRange() shape.TrendRange {
	if _, err := input.Duration(v.value("since")); err == nil && v.value("until") == "" {
		v.Form.Set("last", v.value("since"))
		v.Form.Del("since")
	}
	times := v.filters(field{Name: "since"}, field{Name: "until"}).Query
	return shape.TrendRange{Last: shape.TrendSpan(v.value("last")), Step: shape.TrendSpan(v.value("step")),
		Since: shape.Timestamp(times.Get("since")), Until: shape.Timestamp(times.Get("until"))}
}

// trendPath is the API's address of a trend with a fixed step.
func (v *visit) trendPath(step string, q shape.TrendQuery) string {
	q.Step = shape.TrendSpan(step)
	return apiQuery(v.api("trends"), q)
}

// trendDepths reads the deepest queues in the window of t. A single task or worker has none.
func (v *visit) trendDepths(t *shape.Trend, by, name string) (depths *shape.Trend, err error) {
	switch {
	case !v.may(http.MethodGet, v.api("queues")):
		return nil, nil
	case by == "queue":
		return t, nil
	case name != "":
		return nil, nil
	}
	q := shape.TrendQuery{By: "queue", Sort: "depth", Limit: new(trendCurves)}
	q.Since, q.Until = shape.At(t.From.Std()), shape.At(t.Until.Std())
	err = v.get(v.trendPath(fmt.Sprintf("%ds", t.StepSeconds), q), &depths)
	return depths, err
}

// hereWith is the first page of this address with some values of its query changed. An empty value is removed.
func (v *visit) hereWith(pairs ...string) string {
	q := v.URL.Query()
	q.Del("cursor")
	for pair := range slices.Chunk(pairs, 2) {
		if q.Set(pair[0], pair[1]); pair[1] == "" {
			q.Del(pair[0])
		}
	}
	return withQuery(v.here(), q)
}

// choices makes the range control and the links to breakdowns, and returns the present range in words.
func (d *trendsData) choices(v *visit, by, name string) (period string) {
	d.Custom, period = true, "this period"
	for _, r := range trendRanges {
		current := v.value("since")+v.value("until") == "" && cmp.Or(v.value("last"), "24h") == r.Value
		if current {
			d.Custom, period = false, "the "+strings.ToLower(r.Label)
		}
	}
	fields := v.periodFilter(field{Name: "since", Label: "Time", Kind: "select", Options: trendRanges, Value: cmp.Or(v.value("last"), "24h")})
	for _, kept := range []string{"by", "name", "engine", "sort", "limit", "as"} {
		if v.value(kept) != "" {
			fields = append(fields, field{Name: kept, Kind: "hidden"})
		}
	}
	d.Filters = v.filters(fields...)
	if v.URL.RawQuery == "" { // nothing to clear or save
		d.Filters.Query = nil
	}
	if name == "" {
		d.Breakdowns = []link{{Label: "Total", Current: by == "", URL: v.hereWith("by", "", "sort", "")}}
		for _, other := range []string{"task", "queue", "worker"} {
			d.Breakdowns = append(d.Breakdowns, link{Label: "By " + other, Current: by == other, URL: v.hereWith("by", other, "sort", "")})
		}
	}
	return period
}

func (d *trendsData) table(v *visit) {
	d.Sorts = map[string]link{}
	for sort, label := range map[string]string{"finished": "Finished", "failed": "Failed", "runtime": "Run time", "depth": "Peak depth"} {
		l := link{Label: label, URL: v.hereWith("sort", sort) + "#trend-names"}
		if l.Current = sort == cmp.Or(v.value("sort"), "finished"); l.Current {
			l.Icon = "chevron-down"
		}
		d.Sorts[sort] = l
	}
	for i := range d.Series {
		d.Rows = append(d.Rows, v.trendRow(d.Trend, d.By, &d.Series[i]))
		d.Rows[i].URL = v.hereWith("by", d.By, "name", d.Series[i].Name, "engine", plain(d.Series[i].Engine))
	}
	if d.Names > trendRows && !v.Form.Has("limit") {
		d.More = v.hereWith("limit", strconv.Itoa(pageRows)) + "#trend-names"
	}
}

func (v *visit) trendRow(t *shape.Trend, by string, s *shape.TrendSeries) trendRow {
	q := url.Values{"since": {instant(t.From).ISO}, "time": {task.TimeFinished}}
	if t.Until.Std().Before(v.c.Clock.Now()) {
		q.Set("until", instant(t.Until).ISO)
	}
	if s.Name != "" {
		q.Set(map[string]string{"task": "name", "queue": "queue", "worker": "worker"}[by], s.Name)
	}
	tasks := withQuery(v.projectURL("tasks"), q)
	return trendRow{TrendSeries: s, Label: t.Label(s), Rate: percentText(s.FailureRate), Tasks: tasks, Failures: tasks + "&state=failure",
		URL:   query(v.projectURL("trends"), "by", by, "name", s.Name, "engine", plain(s.Engine)),
		Spark: sparkOf("Finished tasks over time", fewerBars(s.Points.Finished), fewerBars(s.Points.Failed))}
}

// lastDayBy returns what each queue or worker did in the last 24 hours; nothing to a visitor who may not know. A queue's key
// is its engine and name, joined by a NUL.
func (v *visit) lastDayBy(by string) (map[string]*trendRow, error) {
	var t shape.Trend
	err := v.getIfAllowed(v.trendPath("1h", shape.TrendQuery{By: by, Limit: new(250)}), &t)
	rows := map[string]*trendRow{}
	for i := range t.Series {
		s := &t.Series[i]
		key := s.Name
		if s.Engine != nil {
			key = *s.Engine + "\x00" + key
		}
		rows[key] = new(v.trendRow(&t, by, s))
	}
	return rows, err
}

// fewerBars sums neighbours until the counts fit a sparkline.
func fewerBars(counts []int64) []int64 {
	const most = 24
	each := max(1, (len(counts)+most-1)/most)
	sums := make([]int64, (len(counts)+each-1)/each)
	for i, n := range counts {
		sums[i/each] += n
	}
	return sums
}

func (v *visit) trendCards(t *shape.Trend, by string) []trendCard {
	r := v.trendRow(t, by, &t.Total)
	failed := trendCard{ID: "failed", Label: "Failure rate", Value: r.Rate, URL: r.Failures,
		Meaning: number(r.Failed) + " failed"}
	if r.Retried > 0 {
		failed.Meaning += ", " + count(r.Retried, "automatic retry", "automatic retries")
	}
	if r.Failed > 0 {
		failed.Tone = "bad"
	}
	finished := trendCard{ID: "finished", Label: "Finished", Value: number(r.Finished), URL: r.Tasks, Meaning: "none in this period"}
	if r.Finished > 0 {
		finished.Meaning = "up to " + number(slices.Max(r.Points.Finished)) + " in " + seconds(t.StepSeconds)
	}
	return []trendCard{
		finished,
		failed,
		{ID: "p50", Label: "Run time, p50", Value: millis(r.P50MS), Meaning: "half were faster", URL: r.Tasks},
		{ID: "p95", Label: "Run time, p95", Value: millis(r.P95MS), Meaning: "1 in 20 was slower", URL: r.Tasks},
	}
}

func percentText(share *float64) string { return formatNumber(share, shape.Percent) }

func trendLead(s *shape.TrendSeries, period string) string {
	switch {
	case s.Finished == 0:
		return "No finished tasks were counted in " + period + "."
	case s.Failed == 0:
		return fmt.Sprintf("%s finished in %s, and none failed.", count(s.Finished, "task"), period)
	}
	return fmt.Sprintf("%s finished in %s, and %s failed.", count(s.Finished, "task"), period, number(s.Failed))
}

func (v *visit) trendCommand(by, name string) string {
	return v.cliWith("trends", "since", cmp.Or(v.value("since"), v.value("last")), "until", v.value("until"), "step", v.value("step"),
		"by", by, "name", name, "engine", v.value("engine"), "sort", v.value("sort"), "limit", v.value("limit"), "points?", strconv.FormatBool(v.value("as") == "table"))
}

// trendSteps lists the steps that were counted, newest first.
func trendSteps(t, depths *shape.Trend) (steps []trendStep) {
	p := &t.Total.Points
	for i := len(p.Finished) - 1; i >= firstCounted(t); i-- {
		s := trendStep{From: t.From.Std().Add(time.Duration(int64(i)*t.StepSeconds) * time.Second), Finished: p.Finished[i],
			Failed: p.Failed[i], P50: p.P50MS[i], P95: p.P95MS[i]}
		if depths != nil && i < len(depths.Total.Points.Depth) {
			s.Depth = depths.Total.Points.Depth[i]
		}
		steps = append(steps, s)
	}
	return steps
}

// firstCounted is the first step whose zero means that nothing happened.
func firstCounted(t *shape.Trend) int {
	if t.CountedSince == nil {
		return 0
	}
	return int(t.CountedSince.Std().Sub(t.From.Std()).Seconds()) / int(t.StepSeconds)
}
