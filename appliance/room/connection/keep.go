package connection

import (
	"context"
	"strings"
	"sync"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// keeper knows whose connections differ from what the database has (rooms N.3).
type keeper struct {
	store   store.Lane // nil: nothing is kept
	epoch   string
	writing chan struct{} // held from a snapshot to its COMMIT, so that an older one never overwrites a newer
	hint    chan struct{}

	mu       sync.Mutex // the innermost lock
	dirty    map[int64]struct{}
	inFlight map[int64]*Kept // being written
}

func newKeeper(o Options) *keeper {
	return &keeper{store: o.Store, epoch: o.Epoch, writing: make(chan struct{}, 1), hint: make(chan struct{}, 1),
		dirty: map[int64]struct{}{}}
}

// touch notes that the agent's row is out of date. It never blocks.
func (k *keeper) touch(agentNo int64) {
	if k.store == nil {
		return
	}
	k.mu.Lock()
	k.dirty[agentNo] = struct{}{}
	k.mu.Unlock()
	wake.Hint(k.hint)
}

// saved reports whether every change of the agent is on disk.
func (k *keeper) saved(agentNo int64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, dirty := k.dirty[agentNo]
	return !dirty && k.inFlight[agentNo] == nil
}

// touch notes a change of the connection that must outlive the process. Under the claim lock.
func (c *conn) touch() { c.agent.reg.keeper.touch(c.agent.no) }

// Unsaved signals that Save has work: a change that no request waits for, such as a lapse, or a write that failed.
func (r *Registry) Unsaved() <-chan struct{} { return r.keeper.hint }

// Save writes all that has changed in one transaction, so that a role leaves one agent's row as it enters another's.
// What it could not write stays due.
func (r *Registry) Save(ctx context.Context) error {
	k := r.keeper
	if k.store == nil {
		return nil
	}
	select {
	case k.writing <- struct{}{}:
		defer func() { <-k.writing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	due := r.takeDue()
	if len(due) == 0 {
		return nil
	}
	for no, kept := range due {
		if a := r.agentOf(no); a != nil {
			a.snapshot(kept)
		}
	}
	err := k.store.Update(ctx, "rooms.keep_connections", func(tx *store.Tx) error {
		for no, kept := range due {
			if err := kept.write(tx, no); err != nil {
				return err
			}
		}
		return nil
	})
	for no, kept := range due {
		if err != nil {
			k.touch(no)
		} else if a := r.agentOf(no); a != nil {
			a.savedHandled(kept.handled)
		}
	}
	k.mu.Lock()
	k.inFlight = nil
	k.mu.Unlock()
	return err
}

// Commit holds a request's answer back until the agent's changes are on disk. No lock may be held. When the write fails they
// stay in force, because a sibling may have been told of them already; whoever watches Unsaved tries again.
func (r *Registry) Commit(ctx context.Context, agentNo int64) error {
	if r.keeper.saved(agentNo) {
		return nil
	}
	if err := r.Save(ctx); err != nil && !r.keeper.saved(agentNo) {
		return fault.Wrap(fault.Unavailable, err, "the change is in force but %s; repeat the request later", notSaved)
	}
	return nil
}

const notSaved = "not saved, so a restart of the server may undo it: its database takes no writes"

// commitOrFail is deferred by a request that succeeds only once it is on disk.
func (r *Registry) commitOrFail(agentNo int64, err *error) {
	if *err == nil {
		*err = r.Commit(context.Background(), agentNo)
	}
}

// commitOrWarn is deferred by a claim that an agent needs in order to read, which a full disk must not keep it from.
func (r *Registry) commitOrWarn(ctx context.Context, agentNo int64, warning *string, err *error) {
	if *err == nil && r.Commit(ctx, agentNo) != nil {
		*warning = strings.TrimSpace(*warning + " The claim is " + notSaved + ". Claim the room again after a restart.")
	}
}

// takeDue starts a row for each agent that has changed. All leases are read at one moment: otherwise two rows could
// hold the same exclusive role.
func (r *Registry) takeDue() map[int64]*Kept {
	k := r.keeper
	r.leases.mu.Lock()
	defer r.leases.mu.Unlock()
	k.mu.Lock()
	defer k.mu.Unlock()
	due := make(map[int64]*Kept, len(k.dirty))
	for no := range k.dirty {
		due[no] = &Kept{Epoch: k.epoch}
		if l := r.leases.byAgent[no]; l != nil {
			due[no].Lease = &keptLease{RoomNo: l.Room.No, Role: l.Role, ConnectionID: l.ConnectionID, Loose: l.conn == nil}
		}
	}
	clear(k.dirty)
	k.inFlight = due
	return due
}

// Stopping halts registry time for good. Clients cannot beat while the server drains, however long that takes.
func (r *Registry) Stopping() {
	now := r.now()
	r.stopped.CompareAndSwap(nil, &now)
}

// Close writes every connection as it stands, with what changes too often to be written before: cursors, baselines and
// runtime states. Call it when the streams have ended.
func (r *Registry) Close(ctx context.Context) error {
	r.Stopping()
	r.mu.RLock()
	for _, c := range r.conns {
		r.keeper.touch(c.agent.no)
	}
	r.mu.RUnlock()
	return r.Save(ctx)
}
