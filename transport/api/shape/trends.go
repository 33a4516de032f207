package shape

import (
	"fmt"
	"slices"

	"signalbox/appliance/kit/optional"
)

// TrendWindow is the time that a trend covers. Point i begins at From plus i steps; the last may still be filling.
type TrendWindow struct {
	From         Time  `json:"from"`
	Until        Time  `json:"until"`
	StepSeconds  int64 `json:"step_seconds"`
	CountedSince *Time `json:"counted_since" doc:"Set if earlier events were stored by a version without trends"`
}

// Trend is the numbers of a project over time.
type Trend struct {
	TrendWindow
	Total  TrendSeries   `json:"total"`
	Series []TrendSeries `json:"series" doc:"A last series without a name holds the remainder"`
	Names  int           `json:"names"`
	Gaps   *EventGaps    `json:"gaps,omitempty" doc:"In Celery's events, within the window. Workers without an agent may have run more"`
}

// TrendSeries is the numbers of a whole window, and of each step. Finished is succeeded plus failed.
type TrendSeries struct {
	Name        string      `json:"name"`
	Engine      *string     `json:"engine" doc:"Of a queue; null if a version that kept none counted it"`
	Finished    int64       `json:"finished" doc:"Succeeded plus failed"`
	Succeeded   int64       `json:"succeeded"`
	Failed      int64       `json:"failed"`
	Retried     int64       `json:"retried"`
	FailureRate *float64    `json:"failure_rate" doc:"0 to 1"`
	P50MS       *int64      `json:"p50_ms"`
	P95MS       *int64      `json:"p95_ms"`
	MaxDepth    *int64      `json:"max_depth"`
	Points      TrendPoints `json:"points"`
}

// Label is the name of a series, with its engine if another series has the same name.
func (t *Trend) Label(s *TrendSeries) string {
	if s.Engine != nil && slices.ContainsFunc(t.Series, func(o TrendSeries) bool { return o.Name == s.Name && optional.Value(o.Engine) != *s.Engine }) {
		return s.Name + " (" + *s.Engine + ")"
	}
	return s.Name
}

// Percent words a failure rate. It never rounds some to none, or most to all.
func Percent(share float64) string {
	switch {
	case share > 0 && share < .001:
		return "<0.1%"
	case share > .999 && share < 1:
		return ">99.9%"
	case share == 0 || share == 1:
		return fmt.Sprintf("%.0f%%", 100*share)
	}
	return fmt.Sprintf("%.1f%%", 100*share)
}

// TrendPoints has one value for each step; null where nothing was reported.
type TrendPoints struct {
	Finished []int64  `json:"finished"`
	Failed   []int64  `json:"failed"`
	Retried  []int64  `json:"retried"`
	P50MS    []*int64 `json:"p50_ms"`
	P95MS    []*int64 `json:"p95_ms"`
	Depth    []*int64 `json:"depth"`
}

// FailureTrends counts failures step by step, by the id of their group.
type FailureTrends struct {
	TrendWindow
	Groups map[string][]int64 `json:"groups" doc:"Failures in each step, by group id"`
}
