package batch

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// longDelay is how far off the next purge must be for a user to hear that evictions wait for it.
const longDelay = time.Hour

// Delays say what keeps the queue from starting jobs. The zero value knows of nothing.
type Delays struct {
	board     *board
	batches   []Batch
	nextPurge map[int64]time.Time // by daemon, as a source or a target
}

// LoadDelays reads the state of the queue.
func LoadDelays(tx store.Reader) (d Delays, err error) {
	if d.board, err = selectBoard(tx, nil, 0); err != nil {
		return d, err
	}
	if d.batches, err = batchesIn(tx, Started); err != nil {
		return d, err
	}
	d.nextPurge, err = selectNextPurges(tx)
	return d, err
}

// Of says why a job of a batch would not start when its turn came; "" if it would. stalled is true of a delay that no user has
// asked for, and that will not end soon.
func (d Delays) Of(batchNo, sourceNo, targetNo int64, operation pb.JobOperation) (why string, stalled bool) {
	for i := range d.batches {
		if b := &d.batches[i]; b.No == batchNo {
			if why, _ := d.board.closed(b); why != "" {
				return why, false
			}
			return d.atDaemons(operation, sourceNo, targetNo)
		}
	}
	return "", false
}

func (d Delays) atDaemons(operation pb.JobOperation, daemons ...int64) (why string, stalled bool) {
	for _, no := range daemons {
		switch m := d.board.machines[no]; {
		case m == nil:
		case m.Limit == 0:
			return m.stoppedText(), false
		case operation == evictJob && m.isTrashFull():
			return m.trashFullText(), d.isStalled(m)
		}
	}
	return "", false
}

// isStalled reports a daemon that will take no eviction for a long time.
func (d Delays) isStalled(m *Machine) bool {
	return m != nil && m.isTrashFull() && d.nextPurge[m.No].Sub(d.board.now) > longDelay
}

// Stall is a user's batch whose evictions or moves wait for a purge that is far off.
type Stall struct {
	ID        uuid.UUID
	Title     string
	Why       string
	Queued    int
	StartedAt time.Time
	NextPurge time.Time
}

// Stalls lists them in the order of the queue. A paused batch is left out, but not one outside its hours, or it would be news
// every day. Policies report their own.
func (q *Queue) Stalls(ctx context.Context) (list []Stall, err error) {
	err = q.o.Store.View(ctx, func(tx store.Reader) error {
		d, err := LoadDelays(tx)
		if err != nil || d.board.paused {
			return err
		}
		for _, b := range d.batches {
			if b.Paused || b.Operation != Evict && b.Operation != Move {
				continue
			}
			m, err := d.stalledAt(tx, b.No)
			if err != nil {
				return err
			}
			if m == nil {
				continue
			}
			counts, err := selectCounts(tx, b.No)
			if err != nil {
				return err
			}
			list = append(list, Stall{ID: b.ID, Title: b.Title, Why: m.trashFullText(), Queued: counts[Queued].Items,
				StartedAt: b.StartedAt, NextPurge: d.nextPurge[m.No]})
		}
		return nil
	})
	return list, err
}

// stalledAt is a stalled daemon that queued items of the batch need; nil if there is none.
func (d Delays) stalledAt(tx store.Reader, batchNo int64) (*Machine, error) {
	lanes, err := selectLanes(tx, batchNo)
	for _, l := range lanes {
		for _, no := range []int64{l.sourceNo, l.targetNo} {
			if m := d.board.machines[no]; d.isStalled(m) {
				return m, err
			}
		}
	}
	return nil, err
}

func (m *Machine) stoppedText() string { return fmt.Sprintf("the limit of daemon %s is 0", m.Name) }

func (m *Machine) isTrashFull() bool { return m.Most > 0 && m.Open >= m.roomForTrash() }

// trashFullText names the limit instead of the number of jobs, since policies store the text for each item that waits.
func (m *Machine) trashFullText() string {
	return fmt.Sprintf("daemon %s has %d open jobs or more, and an eviction stays open until its trash is emptied; "+
		"to evict more at a time, raise archive.max_active_jobs", m.Name, m.roomForTrash())
}
