package queues

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestTrendFlagsBecomeAQuery(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	for want, f := range map[string]trendFlags{
		"by=queue&last=7d&limit=3&name=a+b&sort=depth&step=1h":                  {since: "7d", by: "queue", name: "a b", sort: "depth", step: time.Hour, limit: 3},
		"limit=1&since=2026-06-01T10%3A00%3A00Z&until=2026-06-01T11%3A00%3A00Z": {since: "2h", until: "1h", limit: 1},
	} {
		if q, err := f.query(now); err != nil || q.Encode() != want {
			t.Errorf("got %s, %v; want %s", q.Encode(), err, want)
		}
	}
}

func TestTextSparkline(t *testing.T) {
	t.Parallel()
	for want, counts := range map[string][]int64{"": nil, "▁▁": {0, 0}, "▁▂▅█": {0, 1, 500, 1000}, strings.Repeat("█", 24): slices.Repeat([]int64{3}, 144)} {
		if got := textSparkline(counts); got != want {
			t.Errorf("%v: got %s, want %s", counts, got, want)
		}
	}
}

func TestFailureRatesAreNeverRoundedToNoneOrAll(t *testing.T) {
	t.Parallel()
	for want, rate := range map[string]float64{"<0.1%": 5e-7, "12.5%": .125, ">99.9%": .9996, "100%": 1} {
		var out bytes.Buffer
		err := showTrend(cli.NewOptions(cli.Stdio{Out: &out}, cli.Assets{}), &shape.Trend{Total: shape.TrendSeries{FailureRate: &rate}})
		if err != nil || !slices.Contains(strings.Fields(out.String()), want) {
			t.Errorf("want %s: %s, %v", want, &out, err)
		}
	}
}
