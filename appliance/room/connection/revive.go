package connection

import (
	"context"

	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// Revive brings back the connections of the last run, detached, as if their sockets had just dropped (rooms C.1). Call it once,
// before anything else. Rows of a restored database are void. The others are checked against memberships, roles and
// suspensions, whose commits a crash may have parted from the write that follows them.
func (r *Registry) Revive(ctx context.Context) error {
	var rows []KeptRow
	rooms := map[int64][]room.Ref{}
	err := r.keeper.store.View(ctx, func(tx store.Reader) (err error) {
		if rows, err = keptConnections(tx); err != nil {
			return err
		}
		for i, row := range rows {
			if rooms[row.AgentNo], err = identity.RoomsOfAgent(tx, row.AgentNo); err != nil {
				return err
			}
			if row.Lease == nil {
				continue
			}
			if exists, err := keptRoleExists(tx, row.Lease.RoomNo, row.Lease.Role); err != nil {
				return err
			} else if !exists {
				rows[i].Lease = nil
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, row := range rows {
		r.keeper.touch(row.AgentNo) // what is left out now must not come back at a later start
		if row.Epoch != r.keeper.epoch || row.Suspended {
			continue
		}
		a, err := r.enter(row.AgentNo)
		if err != nil {
			return err
		}
		a.revive(row, rooms[row.AgentNo])
	}
	_ = r.Save(ctx) // tried again by whoever watches Unsaved
	return nil
}

func (a *agent) revive(row KeptRow, rooms []room.Ref) {
	a.mu.Lock()
	defer a.unlock()
	defer a.forget()
	a.id, a.name = row.AgentID, row.AgentName
	a.setMembers(rooms)
	for _, k := range row.Connections {
		a.reviveConn(k)
	}
	for no := range a.members {
		if b, ok := row.Baselines[no]; ok {
			a.baselines[no] = b
		}
		if s, ok := row.Runtime[no]; ok {
			a.runtime[no] = s
		}
	}
	if row.Lease != nil {
		a.reviveLease(*row.Lease)
	}
}

func (a *agent) reviveConn(k keptConn) {
	r := a.reg
	c := a.newConn(k.ID, k.OpenedAt)
	if c == nil {
		return
	}
	c.known, c.processed, c.pending, c.memo = k.Known, k.Processed, k.Pending, k.Memo
	if c.beatAt = k.BeatAt; c.beatAt.IsZero() { // the row of an earlier release
		c.beatAt = k.OpenedAt
	}
	c.stream = &Stream{conn: c, generation: k.Generation, transport: k.Transport, scope: k.Scope, filter: k.Filter, spawn: k.Spawn,
		declared: k.Declared, protocol: k.Protocol, attachedAt: k.AttachedAt, revived: true}
	c.stream.ResetCursor(k.Cursor)
	r.generation.Store(max(r.generation.Load(), k.Generation)) // the clock may have been set back
	for _, no := range k.Claims {
		if ref, in := a.members[no]; in {
			a.claim(c, ref)
			if session, placed := k.Placed[no]; placed {
				c.place(session, no)
			}
		}
	}
}

func (a *agent) reviveLease(k keptLease) {
	ref, in := a.members[k.RoomNo]
	c := a.conns[k.ConnectionID]
	if !in || c == nil && !k.Loose {
		return
	}
	s := &a.reg.leases
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(&lease{Lease: Lease{AgentNo: a.no, AgentName: a.name, Room: ref, Role: k.Role, ConnectionID: k.ConnectionID},
		conn: c, renewed: k.Loose})
}

// Serving starts the liveness window of what was revived: the time that the start took is not the clients'. Call it once,
// before the first request.
func (r *Registry) Serving() {
	now := r.now()
	for _, a := range r.allAgents() {
		a.mu.Lock()
		for _, c := range a.conns {
			c.renew(now)
		}
		a.unlock()
	}
	r.leases.mu.Lock()
	defer r.leases.mu.Unlock()
	for _, l := range r.leases.byAgent {
		l.at = now
	}
}

// isCurrent reports whether a client that names this generation is the connection's holder. A crash leaves open which one
// the holder has: it may have resumed since the row was written, or never have read the connection_state of the attach that
// wrote it. Being refused is final for a client, so a revived connection refuses only those known to be superseded.
func (c *conn) isCurrent(generation int64) bool {
	return generation == c.stream.generation || c.stream.revived && generation >= c.known
}
