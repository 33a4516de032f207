package trend

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// Outcome is how an attempt ended.
type Outcome int64

// The outcomes, and the other kinds of entries in the journal. The numbers are stored.
const (
	Succeeded Outcome = 1
	Failed    Outcome = 2
	Retried   Outcome = 3

	entryDepth   = 4
	entryFailure = 5
	entryMove    = 6 // followed by the outcome, the dimension, and the names from and to
)

// maxDepth keeps sums of depths from overflowing.
const maxDepth = 1 << 40

// Attempt is one run of a task that has ended. Unknown names are empty.
type Attempt struct {
	At                  time.Time
	Outcome             Outcome
	Task, Queue, Worker string
	Engine              string // of the queue
	RuntimeMS           int64  // below zero: unknown
}

// Journal gathers what one transaction counts.
type Journal struct {
	entries []byte
	source  uuid.UUID // see Repeats
}

// JournalOf returns the journal of the transaction, which is written as one row at its end. The caller adds at least one
// entry. A transaction counts for one project.
func JournalOf(tx *store.Tx, projectNo int64) *Journal {
	j, fresh := store.Local[Journal](tx)
	if fresh {
		j.entries = make([]byte, 0, 128)
		tx.AtEnd(func() error { return appendJournal(tx, projectNo, j) })
	}
	return j
}

// Repeats says that the transaction counts only depths which their source has counted before. They may then wait in memory, where
// one reading stands for each minute.
func (j *Journal) Repeats(source uuid.UUID) { j.source = source }

func (j *Journal) begin(kind Outcome, at time.Time, value int64) []byte {
	return appendNumber(appendNumber(appendNumber(j.entries, int64(kind)), max(at.Unix()/60, 0)), value)
}

// Ended counts an attempt.
func (j *Journal) Ended(a Attempt) {
	b := j.begin(a.Outcome, a.At, a.runtimeValue())
	j.entries = appendBytes(appendBytes(appendBytes(b, a.Task), queueKey(a.Engine, a.Queue)), a.Worker)
}

// Named moves an attempt that was counted without a name in one dimension to the name that it has now.
func (j *Journal) Named(a Attempt, by Dimension) {
	name := map[Dimension]string{ByTask: a.Task, ByQueue: queueKey(a.Engine, a.Queue), ByWorker: a.Worker}[by]
	j.move(a, by, otherName, name)
}

// Regrouped moves a failure to another group.
func (j *Journal) Regrouped(at time.Time, from, to uuid.UUID) {
	j.move(Attempt{At: at, Outcome: Failed, RuntimeMS: Unknown}, byFailure, string(from[:]), string(to[:]))
}

func (j *Journal) move(a Attempt, by Dimension, from, to string) {
	b := appendNumber(j.begin(entryMove, a.At, a.runtimeValue()), int64(a.Outcome))
	j.entries = appendBytes(appendBytes(appendBytes(b, string(by)), from), to)
}

func (a *Attempt) runtimeValue() int64 { return min(max(a.RuntimeMS, -1), maxRuntimeMS) + 1 }

// Depth notes how many tasks waited in a queue.
func (j *Journal) Depth(at time.Time, engine, queue string, depth int64) {
	j.entries = appendBytes(j.begin(entryDepth, at, min(max(depth, 0), maxDepth)+1), queueKey(engine, queue))
}

// Failure counts a failure for its group.
func (j *Journal) Failure(at time.Time, group uuid.UUID) {
	j.entries = appendBytes(j.begin(entryFailure, at, 0), group[:])
}

// place says which bucket.
type place struct {
	projectNo int64
	by        Dimension
	width     time.Duration
	start     time.Time // in UTC, so that places compare
}

// tally is rows of the journal, summed up in buckets of a minute.
type tally struct {
	only    Dimension // "": all
	minutes map[minute]bucket
}

type minute struct {
	projectNo, since1970 int64
	by                   Dimension
}

func newTally(only Dimension) *tally { return &tally{only: only, minutes: map[minute]bucket{}} }

func (t *tally) read(projectNo int64, entries []byte) error {
	d := decoder{rest: entries}
	for d.more() {
		kind, at, value := Outcome(d.number()), d.number(), d.number()
		var n counts
		dimensions := []Dimension{ByTask, ByQueue, ByWorker}
		moved := kind == entryMove
		if moved {
			kind, dimensions = Outcome(d.number()), []Dimension{Dimension(d.bytes())}
		}
		switch kind {
		case Succeeded:
			n.succeeded = 1
		case Failed:
			n.failed = 1
		case Retried:
			n.retried = 1
		case entryDepth:
			n.depth, dimensions = value, []Dimension{ByQueue}
		case entryFailure:
			n.failed, dimensions = 1, []Dimension{byFailure}
		default:
			d.fail()
		}
		if ms := min(value-1, maxRuntimeMS); ms >= 0 && kind != entryDepth {
			n.timed, n.sumMS, n.minMS, n.maxMS = 1, ms, ms, ms
		}
		for _, by := range dimensions {
			var from []byte
			if moved {
				from = d.bytes()
			}
			if name := d.bytes(); !d.bad && (t.only == "" || t.only == by) {
				t.cell(minute{projectNo, at, by}, name).count(&n)
				if moved {
					t.cell(minute{projectNo, at, by}, from).uncount(&n)
				}
			}
		}
	}
	return d.err()
}

func (t *tally) cell(m minute, name []byte) *cell {
	b := t.minutes[m]
	if b == nil {
		b = bucket{}
		t.minutes[m] = b
	}
	return cellOf(b, name)
}

// buckets returns the tally in new buckets of a width, those that start at oldest or later.
func (t *tally) buckets(width time.Duration, oldest time.Time) map[place]bucket {
	out := map[place]bucket{}
	for m, b := range t.minutes {
		p := place{m.projectNo, m.by, width, time.Unix(m.since1970*60, 0).UTC().Truncate(width)}
		if p.start.Before(oldest) {
			continue
		}
		wide := out[p]
		if wide == nil {
			wide = make(bucket, len(b))
			out[p] = wide
		}
		for name, c := range b {
			cellOf(wide, name).merge(c)
		}
	}
	return out
}
