package doctor

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
)

func TestOnlyDropsInARowAtOneAgeAreNoticed(t *testing.T) {
	t.Parallel()
	type round struct{ after, age, workers int } // seconds since the last round
	for name, c := range map[string]struct {
		rounds []round
		want   bool
	}{
		"a timeout":                 {[]round{{60, 60, 1}, {61, 61, 1}, {62, 60, 1}}, true},
		"a timeout of many workers": {[]round{{60, 60, 100}, {61, 60, 100}, {61, 60, 100}}, true},
		"others in between":         {[]round{{30, 30, 1}, {45, 44, 1}, {31, 30, 1}, {31, 30, 1}}, true},
		"twice":                     {[]round{{60, 60, 1}, {60, 60, 1}}, false},
		"a fleet killed at once":    {[]round{{60, 60, 100}}, false},
		"a rolling restart":         {[]round{{600, 600, 1}, {5, 600, 1}, {5, 600, 1}}, false},
		"different ages":            {[]round{{60, 60, 1}, {70, 70, 1}, {80, 80, 1}}, false},
		"workers that crash early":  {[]round{{3, 3, 1}, {3, 3, 1}, {3, 3, 1}}, false},
		"once a day":                {[]round{{86400, 60, 1}, {86400, 60, 1}, {86400, 60, 1}}, false},
	} {
		now, agent := clock.NewFake(time.Unix(0, 0)), uuid.New()
		n := NewNotices(now, func(Result) {})
		for _, r := range c.rounds {
			now.Advance(time.Duration(r.after) * time.Second)
			for range r.workers {
				n.Dropped(agent, time.Duration(r.age)*time.Second)
			}
		}
		if got := n.Has(Idle); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
