package task

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/agent/task/eventblock"
	"signalbox/store"
)

const (
	// settleTime is how long events stay rows. Most replays come sooner, and cost less then. queuesWithNamelessWorkers reads rows
	// alone, so it must not be below workerSilence.
	settleTime = workerSilence
	// maxPackedPayload keeps large events out of blocks, where every reader of a neighbour would have to expand them.
	maxPackedPayload = 8 << 10
	// maxBlocksOfSecond bounds the work of a list or a replay, which reads all blocks of a second. Further events stay rows.
	maxBlocksOfSecond = 32
)

// block is events of one project, by position.
type block struct {
	no, projectNo int64
	events        []eventblock.Event

	heads, payloads []byte // set to write it
}

// window is the rows that are packed together: those with positions in (after, upTo].
type window struct {
	after, upTo int64
	state       string // changes when a row is deleted, emptied or given to another task
	blocks      []*block
}

// PackEvents moves the routine events among the next rows of the log into compressed blocks, once there are enough for a block and
// they have settled. No read can tell the difference. Compressing happens beside the writer.
func (r *Records) PackEvents(ctx context.Context) (packed int, more bool, err error) {
	var w *window
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		w, err = settledWindow(tx, r.clock.Now())
		return err
	})
	if err != nil || w == nil {
		return 0, false, err
	}
	for _, b := range w.blocks {
		b.heads, b.payloads = eventblock.Encode(b.events)
	}
	err = r.st.Update(ctx, "pack events", func(tx *store.Tx) (err error) {
		packed, err = storeWindow(tx, w)
		return err
	})
	return packed, err == nil, err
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
	open, sizes, crowded := map[int64]*block{}, map[*block]int{}, map[[2]int64]bool{}
	for _, e := range events {
		if at := time.Unix(e.Second, 0); at.After(now.Add(maxEventLead)) {
			continue // the clock was set back: waiting for it could take years
		} else if at.After(now.Add(-settleTime)) {
			return nil, nil
		}
		second := [2]int64{e.projectNo, e.Second}
		if _, asked := crowded[second]; !asked {
			blocks, err := blocksOfSecond(tx, e.projectNo, e.Second)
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
			b = &block{projectNo: e.projectNo}
			open[e.projectNo], w.blocks = b, append(w.blocks, b)
		}
		b.no, b.events = e.No, append(b.events, e.Event)
		sizes[b] += len(e.Payload)
	}
	return w, nil
}

// withoutPacked returns the events that no block has, and gives the others position 0. All are of one project.
func withoutPacked(tx store.Reader, events []*NewEvent) ([]*NewEvent, error) {
	projectNo := events[0].ProjectNo
	newest, err := newestPackedSecond(tx, projectNo)
	if err != nil || !slices.ContainsFunc(events, func(e *NewEvent) bool { return e.OccurredAt.Unix() <= newest }) {
		return events, err
	}
	type identity struct {
		taskID, kind string
		at           int64
	}
	identityOf := func(e *NewEvent) identity { return identity{e.TaskID, e.Kind, e.OccurredAt.UnixMicro()} }
	found, asked := map[identity]bool{}, map[int64]bool{}
	var blocks []int64
	for _, e := range events {
		found[identityOf(e)] = false
		if second := e.OccurredAt.Unix(); second <= newest && eventblock.Holds(e.Kind) && !asked[second] {
			more, err := blocksOfSecond(tx, projectNo, second)
			if err != nil {
				return nil, err
			}
			asked[second], blocks = true, append(blocks, more...)
		}
	}
	slices.Sort(blocks)
	for _, no := range slices.Compact(blocks) {
		packed, err := readHeads(tx, no)
		// What a damaged block had is lost, so it is new again. An error would have the agent resend for ever.
		if err != nil && !isDamaged(err) {
			return nil, err
		}
		for i := range packed {
			id := identity{packed[i].TaskID, packed[i].Kind, packed[i].Second * 1e6}
			if _, sought := found[id]; sought {
				found[id] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(events), func(e *NewEvent) bool {
		e.No = 0
		return found[identityOf(e)]
	}), nil
}
