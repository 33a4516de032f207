package records

import (
	"context"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/packed"
	"signalbox/store"
)

const (
	// settleTime is how long events stay rows. Most replays come sooner, and cost less then. queuesWithNamelessWorkers reads rows
	// alone, so it must not be below WorkerSilence.
	settleTime = task.WorkerSilence
	// maxPackedPayload keeps large events out of blocks, where every reader of a neighbour would have to expand them.
	maxPackedPayload = 8 << 10
	// maxBlocksOfSecond bounds the work of a list or a replay, which reads all blocks of a second. Further events stay rows.
	maxBlocksOfSecond = 32
)

// window is the rows that are packed together: those with positions in (after, upTo].
type window struct {
	after, upTo int64
	state       string // changes when a row is deleted, emptied or given to another task
	blocks      []*packed.Block
}

// PackEvents moves the routine events among the next rows of the log into compressed blocks, once there are enough for a block and
// they have settled. No read can tell the difference. Compressing happens beside the writer.
func (r *Service) PackEvents(ctx context.Context) (moved int, more bool, err error) {
	w, err := store.Get(ctx, r.st, func(tx store.Reader) (*window, error) { return settledWindow(tx, r.clock.Now()) })
	if err != nil || w == nil {
		return 0, false, err
	}
	for _, b := range w.blocks {
		b.Heads, b.Payloads = eventblock.Encode(b.Events)
	}
	err = r.st.Update(ctx, "pack events", func(tx *store.Tx) (err error) {
		moved, err = storeWindow(tx, w)
		return err
	})
	return moved, err == nil, err
}

// settledWindow returns nil when there is nothing to pack yet.
func settledWindow(tx store.Reader, now time.Time) (*window, error) {
	w, err := nextWindow(tx)
	if err != nil || w == nil {
		return nil, err
	}
	events, err := packableEvents(tx, w)
	if err != nil {
		return nil, err
	}
	open, sizes, crowded := map[int64]*packed.Block{}, map[*packed.Block]int{}, map[[2]int64]bool{}
	for _, e := range events {
		if at := time.Unix(e.Second, 0); at.After(now.Add(task.MaxEventLead)) {
			continue // the clock was set back: waiting for it could take years
		} else if at.After(now.Add(-settleTime)) {
			return nil, nil
		}
		second := [2]int64{e.projectNo, e.Second}
		if _, asked := crowded[second]; !asked {
			blocks, err := packed.OfSecond(tx, e.projectNo, e.Second)
			if err != nil {
				return nil, err
			}
			crowded[second] = len(blocks) >= maxBlocksOfSecond
		}
		if crowded[second] {
			continue
		}
		b := open[e.projectNo]
		if b == nil || sizes[b]+len(e.Payload) > eventblock.MaxPayloads {
			b = &packed.Block{ProjectNo: e.projectNo}
			open[e.projectNo], w.blocks = b, append(w.blocks, b)
		}
		b.No, b.Events = e.No, append(b.Events, e.Event)
		sizes[b] += len(e.Payload)
	}
	return w, nil
}
