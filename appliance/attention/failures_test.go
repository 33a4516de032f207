package attention

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/failure"
)

type successTimes []time.Time

func (s successTimes) Between(_ string, from, until time.Time) (n int64, _ error) {
	for _, at := range s {
		if at.After(from) && at.Before(until) {
			n++
		}
	}
	return n, nil
}

func (successTimes) ofRetries(uuid.UUID, time.Time, time.Time) (int64, error) { return 0, nil }

func TestRecoveryRestsOnSuccesses(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	ago := func(minutes int) time.Time { return now.Add(-time.Duration(minutes) * time.Minute) }
	for name, c := range map[string]struct {
		failedFrom, failedUntil int         // minutes ago, ten times
		successes               map[int]int // by minutes ago
		fingerprint             string
		recovered, recent       bool
	}{
		"silent for a week":         {failedFrom: 10100, failedUntil: 10080},
		"succeeded only before":     {failedFrom: 40, failedUntil: 30, successes: map[int]int{50: 100}},
		"always failed, then not":   {failedFrom: 40, failedUntil: 30, successes: map[int]int{20: 1}, recovered: true, recent: true},
		"a short pause":             {failedFrom: 40, failedUntil: 3, successes: map[int]int{1: 100}},
		"flaky, a usual run":        {failedFrom: 40, failedUntil: 30, successes: map[int]int{35: 90, 20: 49}},
		"flaky, an unlikely run":    {failedFrom: 40, failedUntil: 30, successes: map[int]int{35: 90, 20: 50}, recovered: true, recent: true},
		"nightly, fine last night":  {failedFrom: 14400, failedUntil: 1440, successes: map[int]int{10: 1}, recovered: true, recent: true},
		"recovered two hours ago":   {failedFrom: 200, failedUntil: 180, successes: map[int]int{120: 1}, recovered: true},
		"the group of other causes": {failedFrom: 40, failedUntil: 30, successes: map[int]int{20: 100}, fingerprint: failure.CatchAll},
	} {
		var times successTimes
		for minutes, n := range c.successes {
			for range n {
				times = append(times, ago(minutes))
			}
		}
		g := openFailure{fingerprint: c.fingerprint, recent: 10, recentFrom: ago(c.failedFrom), lastAt: ago(c.failedUntil)}
		if r, err := g.recovery(times, now); err != nil || r.recovered != c.recovered || r.recent != c.recent {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
}
