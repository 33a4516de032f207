package attention

import (
	"slices"
	"testing"

	"signalbox/appliance/agent/trend"
)

func TestRetryStreaks(t *testing.T) {
	t.Parallel()
	retries := func(minutes int, each int64) []trend.Outcomes {
		return slices.Repeat([]trend.Outcomes{{Retried: each}}, minutes)
	}
	for name, c := range map[string]struct {
		usual   trend.Outcomes
		minutes [][]trend.Outcomes
		want    bool
	}{
		"an outage":                  {trend.Outcomes{Succeeded: 900, Retried: 90}, [][]trend.Outcomes{retries(11, 2)}, true},
		"a long backoff":             {trend.Outcomes{}, [][]trend.Outcomes{retries(1, 20), retries(9, 0), retries(1, 5), retries(9, 0)}, true},
		"a short outage":             {trend.Outcomes{}, [][]trend.Outcomes{retries(3, 90), retries(20, 0)}, false},
		"a few retries":              {trend.Outcomes{}, [][]trend.Outcomes{retries(19, 1)}, false},
		"a success in between":       {trend.Outcomes{}, [][]trend.Outcomes{retries(20, 9), {{Succeeded: 1}}, retries(9, 9)}, false},
		"a failure has its own case": {trend.Outcomes{}, [][]trend.Outcomes{retries(9, 9), {{Failed: 1}}, retries(9, 9)}, false},
		"a task that polls":          {trend.Outcomes{Succeeded: 1, Retried: 120}, [][]trend.Outcomes{retries(25, 6)}, false},
	} {
		if got := retriesSinceResult(slices.Concat(c.minutes...)).isOutage(c.usual); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestSurges(t *testing.T) {
	t.Parallel()
	minutes := func(n int, succeeded, failed int64) []trend.Outcomes {
		return slices.Repeat([]trend.Outcomes{{Succeeded: succeeded, Failed: failed}}, n)
	}
	for name, c := range map[string]struct {
		before  []trend.Outcomes
		minutes [][]trend.Outcomes
		want    int64 // failures of the open surge
	}{
		"after three stray errors":         {minutes(1, 0, 3), [][]trend.Outcomes{minutes(1, 0, 10), minutes(1, 0, 540)}, 550},
		"a few failures":                   {nil, [][]trend.Outcomes{minutes(1, 0, 19)}, 0},
		"a busy task's small share":        {nil, [][]trend.Outcomes{minutes(30, 1000, 30)}, 0},
		"a burst in a busy task":           {nil, [][]trend.Outcomes{minutes(30, 1000, 0), minutes(1, 500, 550)}, 550},
		"a flaky task":                     {minutes(1, 600, 400), [][]trend.Outcomes{minutes(30, 10, 10)}, 0},
		"a flaky task that fails wholly":   {minutes(1, 600, 400), [][]trend.Outcomes{minutes(30, 12, 8), minutes(2, 0, 20)}, 40},
		"a task that has always failed":    {minutes(1, 0, 400), [][]trend.Outcomes{minutes(30, 0, 10)}, 0},
		"no runs since":                    {nil, [][]trend.Outcomes{minutes(1, 0, 50), minutes(30, 0, 0)}, 50},
		"a short pause":                    {nil, [][]trend.Outcomes{minutes(1, 0, 50), minutes(3, 9, 0)}, 50},
		"successes since":                  {nil, [][]trend.Outcomes{minutes(1, 0, 50), minutes(6, 9, 0)}, 0},
		"a second surge after a recovery":  {nil, [][]trend.Outcomes{minutes(1, 0, 50), minutes(9, 9, 0), minutes(1, 0, 70)}, 70},
		"a slow task that fails each time": {minutes(1, 900, 0), [][]trend.Outcomes{minutes(20, 0, 2)}, 40},
	} {
		s, found := openSurge(slices.Concat(c.minutes...), sumOf(c.before))
		if found != (c.want > 0) || s.Failed != c.want {
			t.Errorf("%s: found %t with %d failures, want %d", name, found, s.Failed, c.want)
		}
	}
}
