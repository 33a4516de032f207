package daemon

import "signalbox/appliance/archive/backend"

// queuedReading is a resource that is being hashed in the background, or waits for that.
type queuedReading struct {
	Reading
	lane chan chan struct{} // moves it to another lane while it waits
}

// identify has a resource hashed in the background, one after the other; queries answer from then on.
func (d *Daemon) identify(r Reading) { d.hash(r, d.hasher) }

// survey has a torrent hashed that was only listed. These have a lane of their own: a library takes days to read, and no
// preview is to wait behind it.
func (d *Daemon) survey(r Reading) { d.hash(r, d.surveyor) }

func (d *Daemon) hash(r Reading, lane chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if q := d.hashing[r.ResourceID]; q != nil {
		if lane == d.hasher && q.lane != nil {
			q.lane <- lane
			q.lane = nil
		}
		return
	}
	if d.ctx.Err() != nil {
		return
	}
	q := &queuedReading{Reading: r}
	if lane != d.hasher {
		q.lane = make(chan chan struct{}, 1)
	}
	moved := q.lane
	d.hashing[r.ResourceID] = q
	d.group.Go(func() {
		defer func() {
			d.mu.Lock()
			delete(d.hashing, r.ResourceID)
			d.mu.Unlock()
		}()
		for waits := true; waits; {
			select {
			case lane <- struct{}{}:
				waits = false
			case lane = <-moved:
			case <-d.ctx.Done():
				return
			}
		}
		defer func() { <-lane }()
		d.mu.Lock()
		q.Active = true
		d.mu.Unlock()
		if d.o.Scrubs != nil {
			defer d.o.Scrubs.Leave(r.ResourceID)()
		}
		if _, err := d.o.Inventory.ContentTree(d.ctx, r.ResourceID, backend.TreeOptions{}); err != nil && d.ctx.Err() == nil {
			d.tell(Notice{What: WhatInventory, Code: backend.CodeOf(err), Err: err})
		}
	})
}
