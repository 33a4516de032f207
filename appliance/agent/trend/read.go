package trend

import (
	"bytes"
	"cmp"
	"context"
	"hash/maphash"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Order says which names come first.
type Order string

// The orders.
const (
	MostFinished Order = "finished"
	MostFailed   Order = "failed"
	Slowest      Order = "runtime" // by the mean
	Deepest      Order = "depth"
)

// ranked is a name with what orders it.
type ranked struct {
	name   []byte
	weight int64
	over   int64 // divides the weight, where that is a mean
}

func (r *ranked) weigh(o Order, n *counts) {
	switch o {
	case MostFailed:
		r.weight += n.failed
	case Slowest:
		r.weight, r.over = r.weight+n.sumMS, r.over+n.timed
	case Deepest:
		r.weight = max(r.weight, n.depth)
	default:
		r.weight += n.succeeded + n.failed
	}
}

func (r ranked) compare(other ranked) int {
	return cmp.Or(cmp.Compare(other.weight, r.weight), bytes.Compare(r.name, other.name))
}

// Query asks for the numbers of a project.
type Query struct {
	Range
	By     Dimension // "": the total alone
	Name   string    // makes the total that of one name of By, with no series beside it
	Engine string    // of the queue with that Name; "": all that have one
	Order  Order
	Limit  int // of named series
}

// Unknown stands for a run time or depth that nobody reported.
const Unknown = -1

// Numbers describe one step or a whole window.
type Numbers struct {
	Succeeded, Failed, Retried int64
	P50MS, P95MS               int64
	Depth                      int64 // the greatest; of several queues, the sum of their greatest within one step
}

func (c *cell) numbers() Numbers {
	return Numbers{c.succeeded, c.failed, c.retried, c.percentile(50), c.percentile(95), c.depth - 1}
}

func (c *cell) percentile(p int64) int64 {
	rank := (c.timed*p + 99) / 100
	switch rank {
	case 0:
		return Unknown
	case 1:
		return c.minMS
	case c.timed:
		return c.maxMS
	}
	return min(max(c.runtimes.at(rank), c.minMS), c.maxMS)
}

// Series is the numbers of a window, and of each of its steps.
type Series struct {
	Name   string
	Engine string // of a queue; "" if it was counted by a version that kept none
	Numbers
	Points []Numbers
}

// Trend is the answer to a Query.
type Trend struct {
	Window
	Total Series
	// Series add up to Total: what the named ones leave is in a last one without a name.
	Series []Series
	Names  int // how many names the window has
}

// Read answers a query.
func (s *Service) Read(ctx context.Context, projectNo int64, q Query) (t Trend, err error) {
	if q.Name != "" && q.By == "" {
		return t, fault.Field("name", "needs by: task, queue or worker")
	}
	if q.Engine != "" && (q.By != ByQueue || q.Name == "") {
		return t, fault.Field("engine", "needs by=queue and a name")
	}
	var buckets [][]byte
	err = s.st.View(ctx, func(tx store.Reader) (err error) {
		// Queues give the same total as the other dimensions, have the depths too, and are few.
		t.Window, buckets, err = load(tx, projectNo, cmp.Or(q.By, ByQueue), q.Range)
		return err
	})
	if err == nil && cmp.Or(q.By, ByQueue) == ByQueue {
		err = assignEngines(buckets)
	}
	if err != nil {
		return t, err
	}
	if q.By == "" || q.Name != "" {
		t.Total, _, err = sum(buckets, nil, &q)
		return t, err
	}
	var names []string
	if names, t.Names, err = rank(buckets, q.Order, q.Limit); err != nil {
		return t, err
	}
	t.Total, t.Series, err = sum(buckets, names, &q)
	return t, err
}

// rank returns the first names of the buckets in an order, and how many there are in all. Names that change all the time make
// tens of thousands, so they are neither copied nor sorted.
func rank(buckets [][]byte, o Order, limit int) (names []string, count int, err error) {
	var all []ranked
	places, seed := map[uint64]int32{}, maphash.MakeSeed()
	for _, b := range buckets {
		err := eachCell(b, func(name []byte, n *counts, _ []byte) error {
			if string(name) == otherName {
				return nil
			}
			hash := maphash.Bytes(seed, name)
			i, known := places[hash]
			if !known {
				if i = int32(len(all)); len(all) == cap(all) {
					all = slices.Grow(all, max(MaxNames, len(all)))
				}
				places[hash], all = i, append(all, ranked{name: name})
			}
			all[i].weigh(o, n)
			return nil
		})
		if err != nil {
			return nil, 0, err
		}
	}
	var first []ranked
	for _, r := range all {
		r.weight /= max(r.over, 1)
		if len(first) < limit || limit > 0 && r.compare(first[limit-1]) < 0 {
			at, _ := slices.BinarySearchFunc(first, r, ranked.compare)
			first = slices.Insert(first[:min(len(first), limit-1)], at, r)
		}
	}
	for _, r := range first {
		names = append(names, string(r.name))
	}
	return names, len(all), nil
}

// seriesBuilder makes a Series step by step.
type seriesBuilder struct {
	step, whole cell
	points      []Numbers
}

func (b *seriesBuilder) endStep() {
	b.points = append(b.points, b.step.numbers())
	b.whole.merge(&b.step)
	b.step = cell{runtimes: b.step.runtimes[:0]}
}

func (b *seriesBuilder) series(key string) Series {
	engine, name := splitKey(key)
	return Series{name, engine, b.whole.numbers(), b.points}
}

// sum makes a series for each of the names, one for the rest if there is any, and their total. It passes over
// what the query does not select.
func sum(buckets [][]byte, names []string, q *Query) (Series, []Series, error) {
	var total, rest seriesBuilder
	builders := map[string]*seriesBuilder{otherName: &rest}
	for _, name := range names {
		builders[name] = &seriesBuilder{points: make([]Numbers, 0, len(buckets))}
	}
	for _, encoded := range buckets {
		err := eachCell(encoded, func(name []byte, n *counts, runtimes []byte) error {
			if !q.selects(name) {
				return nil
			}
			b := cmp.Or(builders[string(name)], &rest)
			b.step.addBeside(n)
			return b.step.runtimes.addEncoded(runtimes)
		})
		if err != nil {
			return Series{}, nil, err
		}
		for _, b := range builders {
			total.step.addBeside(&b.step.counts)
			total.step.runtimes.add(b.step.runtimes)
			b.endStep()
		}
		total.endStep()
	}
	var series []Series
	for _, name := range names {
		series = append(series, builders[name].series(name))
	}
	if rest.whole.counts != (counts{}) {
		series = append(series, rest.series(otherName))
	}
	return total.series(queueKey(q.Engine, q.Name)), series, nil
}

// Failures counts the failures of each of the groups, step by step. A group that the project does not have gets zeros.
func (s *Service) Failures(ctx context.Context, projectNo int64, r Range, groups []uuid.UUID) (w Window, of map[uuid.UUID][]int64, err error) {
	var buckets [][]byte
	err = s.st.View(ctx, func(tx store.Reader) (err error) {
		w, buckets, err = load(tx, projectNo, byFailure, r)
		return err
	})
	of = make(map[uuid.UUID][]int64, len(groups))
	for _, id := range groups {
		of[id] = make([]int64, w.Steps)
	}
	return w, of, cmp.Or(err, eachCount(buckets, func(i int, name []byte, n *counts) {
		if len(name) == len(uuid.Nil) && of[uuid.UUID(name)] != nil {
			of[uuid.UUID(name)][i] = n.failed
		}
	}))
}
