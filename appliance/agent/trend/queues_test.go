package trend

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestQueuesOfTwoEngines(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.count(1, func(j *Journal) {
		for _, q := range []struct {
			engine, name string
			depth        int64
		}{{"celery", "default", 40}, {"rq", "default", 7}, {"celery", "mail", 5}, {"", "default", 3}, {"", "mail", 9}, {"", "gone", 1}} {
			j.Depth(now, q.engine, q.name, q.depth) // without an engine: as older versions stored it
			j.Ended(Attempt{At: now, Outcome: Succeeded, Engine: q.engine, Queue: q.name})
		}
	})
	for range 2 {
		var got []string
		for _, s := range g.read(Query{Range: Range{Last: time.Hour}, By: ByQueue, Order: Deepest, Limit: 10}).Series {
			got = append(got, fmt.Sprintf("%s/%s %d %d", s.Engine, s.Name, s.Depth, s.Succeeded))
		}
		if want := []string{"celery/default 40 1", "celery/mail 9 2", "rq/default 7 1", "/default 3 1", "/gone 1 1"}; !slices.Equal(got, want) {
			t.Errorf("series %q, want %q", got, want)
		}
		for engine, want := range map[string]int64{"": 3, "rq": 1, "huey": 0} {
			if got := g.read(Query{Range: Range{Last: time.Hour}, By: ByQueue, Name: "default", Engine: engine}).Total; got.Succeeded != want {
				t.Errorf("default of %q: %d succeeded, want %d", engine, got.Succeeded, want)
			}
		}
		g.fold()
	}
	if _, err := g.Read(t.Context(), 1, Query{By: ByTask, Name: "a", Engine: "rq"}); err == nil {
		t.Error("an engine was accepted for a task")
	}
}
