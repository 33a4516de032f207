package batch

import (
	"fmt"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// longDelay is how far off the next purge must be for a user to hear that evictions wait for it.
const longDelay = time.Hour

// Delays say what keeps the queue from starting the steps of policies. The zero value knows of nothing.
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
			return m.trashFullText(), d.nextPurge[no].Sub(d.board.now) > longDelay
		}
	}
	return "", false
}

func (m *Machine) stoppedText() string { return fmt.Sprintf("the limit of daemon %s is 0", m.Name) }

func (m *Machine) isTrashFull() bool { return m.Most > 0 && m.Open >= m.roomForTrash() }

// trashFullText names the limit instead of the number of jobs, since policies store the text for each item that waits.
func (m *Machine) trashFullText() string {
	return fmt.Sprintf("daemon %s has %d open jobs or more, and an eviction stays open until its trash is emptied; "+
		"to evict more at a time, raise archive.max_active_jobs", m.Name, m.roomForTrash())
}
