package trend

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Dimension is what the names of a bucket are names of.
type Dimension string

// The dimensions. Each of the first three holds every ended attempt once.
const (
	ByTask    Dimension = "task"
	ByQueue   Dimension = "queue"
	ByWorker  Dimension = "worker"
	byFailure Dimension = "failure" // the names are the 16 bytes of a group's id
)

const day = 24 * time.Hour

// Kept is how far back trends go.
const Kept = 100 * day

// tier is a width of buckets, and how long those are kept.
type tier struct{ width, kept time.Duration }

var tiers = []tier{{time.Minute, day}, {10 * time.Minute, 8 * day}, {time.Hour, 35 * day}, {6 * time.Hour, Kept}}

// oldest is the start of the first bucket that is kept.
func (t tier) oldest(now time.Time) time.Time { return now.Add(-t.kept).Truncate(t.width) }

const (
	// MaxNames is how many tasks, queues or workers one bucket tells apart.
	MaxNames = 250
	// maxNameBytes bounds the names of a bucket together. It alone bounds failure groups: to 2,048.
	maxNameBytes = 32 << 10
	// otherName collects what has no name, or no room for its name.
	otherName = ""
)

// counts is a cell without its histogram: enough to rank names.
type counts struct {
	succeeded, failed, retried int64
	timed, sumMS, minMS, maxMS int64 // of the attempts whose run time is known
	depth                      int64 // the greatest reported depth plus one; 0: none was reported
}

func (c *counts) attempts() int64 { return c.succeeded + c.failed + c.retried }

// add merges another time of the same name: the greater depth stands.
func (c *counts) add(o *counts) {
	if o.timed > 0 && (c.timed <= 0 || o.minMS < c.minMS) {
		c.minMS = o.minMS
	}
	c.succeeded += o.succeeded
	c.failed += o.failed
	c.retried += o.retried
	c.timed += o.timed
	c.sumMS += o.sumMS
	c.maxMS, c.depth = max(c.maxMS, o.maxMS), max(c.depth, o.depth)
}

// addBeside merges another name of the same time: depths add up.
func (c *counts) addBeside(o *counts) {
	both := c.depth + o.depth - 1
	c.add(o)
	c.depth = max(c.depth, both)
}

// cell is what one name did in one bucket.
type cell struct {
	counts
	runtimes histogram
}

func (c *cell) merge(o *cell) {
	c.add(&o.counts)
	c.runtimes.add(o.runtimes)
}

// count adds one entry of the journal.
func (c *cell) count(n *counts) {
	c.add(n)
	if n.timed > 0 {
		c.runtimes.observe(n.sumMS, 1)
	}
}

// uncount takes one attempt out again. The cell is negative until it is merged with the stored one that has the attempt. Its
// extremes stay, since they only bound the percentiles.
func (c *cell) uncount(n *counts) {
	c.add(&counts{succeeded: -n.succeeded, failed: -n.failed, retried: -n.retried, timed: -n.timed, sumMS: -n.sumMS})
	if n.timed > 0 {
		c.runtimes.observe(n.sumMS, -1)
	}
}

// dropNegative clears what was taken out of a cell that never had it, and reports whether anything is left.
func (c *cell) dropNegative() bool {
	c.succeeded, c.failed, c.retried = max(c.succeeded, 0), max(c.failed, 0), max(c.retried, 0)
	if c.timed <= 0 || c.sumMS < 0 || slices.ContainsFunc(c.runtimes, func(n int64) bool { return n < 0 }) {
		c.timed, c.sumMS, c.minMS, c.maxMS, c.runtimes = 0, 0, 0, 0, nil
	}
	return c.counts != counts{}
}

// bucket is the cells of one dimension in one span of time, by name.
type bucket map[string]*cell

func cellOf[T string | []byte](b bucket, name T) *cell {
	c := b[string(name)]
	if c == nil {
		c = new(cell)
		b[string(name)] = c
	}
	return c
}

// mergedWith adds a stored bucket, which may be empty, to b, and encodes the sum.
func (b bucket) mergedWith(stored []byte, by Dimension) ([]byte, error) {
	err := eachCell(stored, func(name []byte, n *counts, runtimes []byte) error {
		c := cellOf(b, name)
		c.add(n)
		return c.runtimes.addEncoded(runtimes)
	})
	maps.DeleteFunc(b, func(_ string, c *cell) bool { return !c.dropNegative() })
	b.trim(by)
	return b.encode(), err
}

// trim keeps the busiest names and counts the rest under otherName, so sums stay exact.
func (b bucket) trim(by Dimension) {
	names := slices.SortedFunc(maps.Keys(b), func(x, y string) int {
		return cmp.Or(cmp.Compare(b[y].attempts()+b[y].depth, b[x].attempts()+b[x].depth), cmp.Compare(x, y))
	})
	var rest cell
	size := 0
	for i, name := range slices.DeleteFunc(names, func(name string) bool { return name == otherName }) {
		if size += len(name); size > maxNameBytes || i >= MaxNames && by != byFailure {
			rest.addBeside(&b[name].counts)
			rest.runtimes.add(b[name].runtimes)
			delete(b, name)
		}
	}
	if rest.counts != (counts{}) {
		cellOf(b, otherName).merge(&rest)
	}
}

func (b bucket) encode() []byte {
	var out, runtimes []byte
	for name, c := range b {
		out = appendBytes(out, name)
		for _, n := range [...]int64{c.succeeded, c.failed, c.retried, c.timed, c.sumMS, c.minMS, c.maxMS, c.depth} {
			out = appendNumber(out, n)
		}
		runtimes = c.runtimes.appendTo(runtimes[:0])
		out = appendBytes(out, runtimes)
	}
	return out
}

// eachCell walks an encoded bucket. It leaves histograms encoded, since they are most of the work and often not needed. The
// counts are valid during the call of fn.
func eachCell(encoded []byte, fn func(name []byte, n *counts, runtimes []byte) error) error {
	d := decoder{rest: encoded}
	var n counts
	for d.more() {
		name := d.bytes()
		n = counts{d.number(), d.number(), d.number(), d.number(), d.number(), d.number(), d.number(), d.number()}
		if runtimes := d.bytes(); !d.bad {
			if err := fn(name, &n, runtimes); err != nil {
				return err
			}
		}
	}
	return d.err()
}
