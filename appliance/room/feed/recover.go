package feed

import (
	"context"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const (
	// maxSequence is the highest number there may be (rooms E.1).
	maxSequence = 1<<53 - 1
	// recoverRows ends a transaction of the recovery; one more agent's events may come on top.
	recoverRows = 1000
	// recoverAgents bounds it for agents that have no events.
	recoverAgents = 200
)

// restoredJump is how far a restore moves every numbering: farther than anything issued after the copy was made. It grows with
// the clock, or a copy that is put back a second time would issue the numbers of the first time again.
func restoredJump(tx *store.Tx) int64 { return 1<<32 + max(0, tx.Now().UnixMilli()) }

// Recover must run at each start, before any number is issued. With restored it makes good that the database went back in
// time (rooms N.5): every agent's events are dropped, and marked so, and its numbering jumps clear of all that was issued since
// the copy. The decision is durable before the first step, so a recovery that a crash interrupted is finished by the next
// start, whatever that one says about the database.
func (f *Feed) Recover(ctx context.Context, restored bool) error {
	running := false
	err := f.upkeep.Update(ctx, "rooms.recover_begin", func(tx *store.Tx) error {
		var err error
		if _, running, err = selectRecovery(tx); err != nil || running || !restored {
			return err
		}
		running = true
		// Agents made after the copy are gone without a trace, and will be made again.
		if err := raiseRetired(tx, restoredJump(tx)); err != nil {
			return err
		}
		return SetRecovery(tx, 0)
	})
	for err == nil && running {
		err = f.upkeep.Update(ctx, "rooms.recover", func(tx *store.Tx) error {
			running, err = f.recoverSome(tx)
			return err
		})
	}
	return err
}

// recoverSome does some agents and reports whether there may be more.
func (f *Feed) recoverSome(tx *store.Tx) (more bool, err error) {
	through, running, err := selectRecovery(tx)
	if err != nil || !running {
		return false, err
	}
	agents, err := selectAgents(tx, through, recoverAgents)
	if err != nil {
		return false, err
	}
	if len(agents) == 0 {
		return false, store.DeleteMeta(tx, metaRecovering)
	}
	for removed := int64(0); len(agents) > 0 && removed < recoverRows; agents = agents[1:] {
		n, err := f.recoverAgent(tx, agents[0])
		if err != nil {
			return false, err
		}
		removed += n
		through = agents[0]
	}
	return true, SetRecovery(tx, through)
}

func (f *Feed) recoverAgent(tx *store.Tx, agentNo int64) (n int64, err error) {
	st, err := selectState(tx, agentNo)
	if err != nil {
		return 0, err
	}
	if st.Newest != 0 {
		if err := markDropped(tx, agentNo, st.Newest); err != nil {
			return 0, err
		}
		if n, err = deleteEvents(tx, agentNo, st.Newest); err != nil {
			return 0, err
		}
	}
	head := st.Top() + restoredJump(tx)
	if head >= maxSequence {
		return 0, fault.New(fault.Internal, "the numbering of agent %d has no room for another restore", agentNo)
	}
	f.resetAfter(tx, agentNo)
	return n, setNumbers(tx, agentNo, head, head+1, 0)
}
