package trend

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
	"signalbox/store/storetest"
)

var now = time.Date(2026, 6, 1, 12, 34, 56, 0, time.UTC)

type rig struct {
	*Service
	t     testing.TB
	clock *clock.Fake
}

func newRig(t testing.TB, opts ...storetest.Option) *rig {
	g := &rig{t: t, clock: clock.NewFake(now)}
	g.Service = New(storetest.Open(t, append(opts, func(o *store.Options) { o.Clock = g.clock })...))
	g.update(func(tx *store.Tx) error {
		_, err := tx.Exec(`INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active,
			default_scheduler_owner, created_at, updated_at)
			SELECT randomblob(16), value, value, 'production', 'UTC', 10, 1, 'z', 0, 0 FROM json_each('["one","two"]')`)
		return err
	})
	return g
}

func (g *rig) must(_ any, err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *rig) update(fn func(*store.Tx) error) { g.must(nil, g.st.Update(g.t.Context(), "test", fn)) }

func (g *rig) count(project int64, fn func(*Journal)) {
	g.update(func(tx *store.Tx) error { fn(JournalOf(tx, project)); return nil })
}

func (g *rig) fold() { g.must(g.Fold(g.t.Context())) }

func (g *rig) read(q Query) Trend {
	g.t.Helper()
	t, err := g.Read(g.t.Context(), 1, q)
	g.must(t, err)
	return t
}

func (g *rig) number(query string) (n int) {
	g.update(func(tx *store.Tx) error { return tx.QueryRow(query).Scan(&n) })
	return n
}

// Attempts come in any order, and are folded at any time.
func TestTrendsAgreeWithTheAttempts(t *testing.T) {
	t.Parallel()
	g, r := newRig(t), rand.New(rand.NewPCG(1, 2))
	ranges := []time.Duration{time.Hour, day, 7 * day, 30 * day}
	var all []Attempt
	for i := range 30 {
		g.count(1, func(j *Journal) {
			for range 20 {
				a := Attempt{At: now.Add(-time.Duration(r.Int64N(int64(ranges[r.IntN(4)])))), Outcome: Outcome(1 + r.IntN(3)),
					Task: fmt.Sprint("t\x00ä", r.IntN(3)), RuntimeMS: int64(math.Exp(12*r.Float64())) - 2}
				j.Ended(a)
				all = append(all, a)
			}
		})
		g.count(2, func(j *Journal) { j.Ended(Attempt{At: now, Outcome: Failed, Task: "foreign"}) })
		if i%11 == 0 {
			g.fold()
		}
	}
	check := func(name string, from, until time.Time, got Numbers) {
		var want [4]int64
		var times []int64
		for _, a := range all {
			if (name == "" || a.Task == name) && !a.At.Before(from) && a.At.Before(until) {
				if want[a.Outcome]++; a.RuntimeMS >= 0 {
					times = append(times, a.RuntimeMS)
				}
			}
		}
		slices.Sort(times)
		near := func(p float64, got int64) bool {
			if len(times) == 0 {
				return got == Unknown
			}
			exact := times[int(math.Ceil(p*float64(len(times))/100))-1]
			return math.Abs(float64(got-exact)) <= float64(exact)/16
		}
		if want != [4]int64{0, got.Succeeded, got.Failed, got.Retried} || !near(50, got.P50MS) || !near(95, got.P95MS) {
			t.Fatalf("%q from %s to %s: got %+v, want %v and run times %v", name, from, until, got, want, times)
		}
	}
	for range 2 {
		for _, last := range ranges {
			got := g.read(Query{Range: Range{Last: last}, By: ByTask, Limit: 10})
			if len(got.Series) != 3 {
				t.Fatalf("%d series", len(got.Series))
			}
			one := g.read(Query{Range: Range{Last: last}, By: ByTask, Name: all[0].Task})
			for _, s := range append(got.Series, got.Total, one.Total, g.read(Query{Range: Range{Last: last}}).Total) {
				check(s.Name, got.From, got.Until(), s.Numbers)
				for i := range got.Steps {
					from := got.From.Add(time.Duration(i) * got.Step)
					check(s.Name, from, from.Add(got.Step), s.Points[i])
				}
			}
		}
		g.fold()
	}
	if n := g.number(`SELECT count(*) FROM trend_journal`); n != 0 {
		t.Errorf("%d rows are left in the journal", n)
	}
}

func TestInterruptedFoldCountsOnce(t *testing.T) {
	t.Parallel()
	var before, after atomic.Bool
	once := func(armed *atomic.Bool) func([]string) error {
		return func([]string) error {
			if armed.Swap(false) {
				return errors.New("interrupted")
			}
			return nil
		}
	}
	g := newRig(t, func(o *store.Options) {
		o.Hooks.BeforeCommit, o.Hooks.AfterCommitBeforeReply = once(&before), once(&after)
	})
	for i, armed := range []*atomic.Bool{&before, &after} {
		g.count(1, func(j *Journal) { j.Ended(Attempt{At: now, Outcome: Failed}) })
		armed.Store(true)
		if _, err := g.Fold(t.Context()); err == nil {
			t.Fatal("the fold was not interrupted")
		}
		g.fold()
		if got := g.read(Query{}).Total.Failed; got != int64(i+1) {
			t.Errorf("%d failed, want %d", got, i+1)
		}
	}
}

func TestEverChangingNamesAreBounded(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	for round := range 3 {
		g.count(1, func(j *Journal) {
			for i := range 400 {
				name := fmt.Sprint(round, "-", i)
				j.Ended(Attempt{At: now, Outcome: Succeeded, Task: name + strings.Repeat("x", 490), Worker: name})
				j.Ended(Attempt{At: now, Outcome: Succeeded, Task: "steady", Worker: "steady"})
			}
		})
		g.fold()
	}
	for _, by := range []Dimension{ByTask, ByWorker} {
		got := g.read(Query{By: by, Limit: 1})
		if s := got.Series; got.Names > MaxNames || s[0].Name != "steady" || s[0].Succeeded != 1200 || s[1].Name != "" || s[1].Succeeded != 1200 {
			t.Errorf("by %s: %d names, %q %v, %q %v", by, got.Names, s[0].Name, s[0].Numbers, s[1].Name, s[1].Numbers)
		}
	}
	if n := g.number(`SELECT max(length(cells)) FROM trend_buckets`); n > 40<<10 {
		t.Errorf("a bucket has %d bytes", n)
	}
}

func TestDepthsAndOrders(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	for range 2 { // two agents report the same queues
		g.count(1, func(j *Journal) {
			j.Depth(now.Add(-2*time.Minute), "celery", "depth", 0)
			j.Depth(now, "celery", "depth", 30)
			j.Depth(now, "celery", "depth", 10)
			j.Depth(now, "celery", "failed", 5)
			j.Ended(Attempt{At: now, Outcome: Failed, Queue: "failed"})
			j.Ended(Attempt{At: now, Outcome: Succeeded, Queue: "runtime", RuntimeMS: math.MaxInt64})
			j.Ended(Attempt{At: now, Outcome: Succeeded, Queue: "finished"})
			j.Ended(Attempt{At: now, Outcome: Succeeded, Queue: "finished"})
		})
		for _, o := range []Order{MostFinished, MostFailed, Slowest, Deepest} {
			got := g.read(Query{Range: Range{Last: 3 * time.Minute}, By: ByQueue, Order: o, Limit: 1})
			p := got.Total.Points
			if got.Series[0].Name != string(o) || p[0].Depth != 0 || p[1].Depth != Unknown || p[2].Depth != 35 || got.Total.Depth != 35 {
				t.Errorf("%s: %+v", o, got)
			}
		}
		g.fold()
	}
}

func TestANamedAttemptLeavesNoTraceAmongTheUnnamed(t *testing.T) {
	t.Parallel()
	for _, folded := range []bool{false, true} {
		g := newRig(t)
		a := Attempt{At: g.clock.Now(), Outcome: Failed, RuntimeMS: 40, Queue: "mail"}
		g.count(1, func(j *Journal) { j.Ended(a) })
		if folded {
			g.fold()
		}
		a.Task = "mail.send"
		g.count(1, func(j *Journal) { j.Named(a, ByTask) })
		for range 2 {
			got := g.read(Query{By: ByTask, Limit: 5})
			if want := (Numbers{Failed: 1, P50MS: 40, P95MS: 40, Depth: Unknown}); len(got.Series) != 1 || got.Series[0].Name != a.Task ||
				got.Series[0].Numbers != want || got.Total.Numbers != want {
				t.Errorf("folded before: %v: %d series, total %+v", folded, len(got.Series), got.Total.Numbers)
			}
			g.fold()
		}
	}
}

func TestFailuresOfGroups(t *testing.T) {
	t.Parallel()
	g, mine, foreign := newRig(t), uuid.New(), uuid.New()
	g.count(1, func(j *Journal) {
		j.Failure(now, mine)
		j.Failure(now.Add(-2*time.Hour), mine)
		j.Failure(now, uuid.New())
	})
	g.count(2, func(j *Journal) { j.Failure(now, foreign) })
	g.fold()
	g.count(1, func(j *Journal) { j.Failure(now, mine) })
	_, got, err := g.Failures(t.Context(), 1, Range{Last: 3 * time.Hour, Step: time.Hour}, []uuid.UUID{mine, foreign})
	if want := (map[uuid.UUID][]int64{mine: {1, 0, 2}, foreign: {0, 0, 0}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestRetentionRemovesFineBucketsFirst(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.count(1, func(j *Journal) { j.Depth(now, "celery", "q", 1); j.Depth(now.Add(-Kept-day), "celery", "q", 1) })
	g.fold()
	for i, tier := range tiers {
		for past := range 2 {
			g.clock.Advance(now.Add(tier.kept + time.Duration(past)*tier.width).Sub(g.clock.Now()))
			g.must(sliced.Run(t.Context(), g.Prune))
			if got, want := g.number(`SELECT count(*) FROM trend_buckets`), len(tiers)-i-past; got != want {
				t.Errorf("at %s: %d buckets, want %d", g.clock.Now(), got, want)
			}
		}
	}
}

func TestHistogramsKeepCountsOfEverySize(t *testing.T) {
	t.Parallel()
	for _, n := range []int64{1, 255, 256, 1<<16 - 1, 1 << 16, 1<<32 - 1, 1 << 32} {
		got := histogram{5, 5}
		if err := got.addEncoded(histogram{0, 1, n, 0, 2}.appendTo(nil)); err != nil || !slices.Equal(got, histogram{5, 6, n, 0, 2}) {
			t.Errorf("%d: got %v, %v", n, got, err)
		}
	}
}

func TestWindows(t *testing.T) {
	t.Parallel()
	noon := now.Truncate(time.Hour)
	for _, c := range []struct {
		r    Range
		want string
	}{
		{Range{}, "144 of 10m0s from 05-31 12:40"},
		{Range{Last: time.Second}, "1 of 1m0s from 06-01 12:34"},
		{Range{Last: 10 * time.Minute, Until: now.Add(day)}, "10 of 1m0s from 06-01 12:25"},
		{Range{Last: 7 * day}, "168 of 1h0m0s"},
		{Range{Last: 30 * day}, "120 of 6h0m0s"},
		{Range{Since: time.Unix(1, 0)}, "401 of 6h0m0s"},
		{Range{Since: noon.Add(-time.Hour), Until: noon}, "60 of 1m0s from 06-01 11:00"},
		{Range{Last: time.Hour, Until: noon.Add(-2 * day)}, "6 of 10m0s from 05-30 11:00"},
		{Range{Step: time.Minute}, "more than 500 points"},
		{Range{Step: time.Minute, Last: 2 * day}, "kept for 24 hours"},
		{Range{Step: time.Second}, "must be one of"},
		{Range{Last: time.Hour, Since: noon}, "cannot be combined"},
		{Range{Last: Kept + 1}, "at most 100 days"},
		{Range{Since: noon, Until: noon}, "before until"},
		{Range{Until: time.Unix(1, 0)}, "within the last 100 days"},
	} {
		w, err := c.r.window(now)
		if got := fmt.Sprintf("%d of %s from %s, %v", w.Steps, w.Step, w.From.Format("01-02 15:04"), err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s, want %s", c.r, got, c.want)
		}
	}
}

// Damaged rows give an error, never a panic, and what is accepted can be stored and read again.
func FuzzStoredBytes(f *testing.F) {
	var j Journal
	j.Ended(Attempt{At: now, Outcome: Failed, Task: "t", RuntimeMS: 812})
	f.Add(j.entries)
	f.Add(j.entries[:8])
	f.Add([]byte("\x0600\x01\x010\x010\x011")) // moves an attempt that was never counted
	f.Add(bucket{"t": {counts{failed: 1, timed: 3}, histogram{0, 3}}}.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _, _ = sum([][]byte{data}, nil, &Query{})
		tally := newTally("")
		if tally.read(1, data) != nil {
			return
		}
		for m, b := range tally.minutes {
			stored, err := b.mergedWith(nil, m.by)
			if err != nil {
				t.Fatal(err)
			}
			if _, _, err := sum([][]byte{stored}, nil, &Query{}); err != nil {
				t.Fatal(err)
			}
		}
	})
}
