package command

import (
	"sync"
	"time"

	"signalbox/store"
)

// stampAfter is how long the time at which a command left waits for a transaction that takes it to the ledger. Nearly always
// the answer comes first. Nothing is decided by that time: what counts is the attempt, which is stored before the bytes leave.
const stampAfter = time.Second

// sendKey names a command on one connection.
type sendKey struct{ generation, commandNo int64 }

// departure is a delivery whose bytes have left.
type departure struct {
	key        sendKey
	deliveryNo int64
	at         time.Time
	stampBy    time.Duration // by Clock.Elapsed
}

// departures are those that the ledger does not have yet.
type departures struct {
	mu sync.Mutex
	m  map[sendKey]departure
}

func (d *departures) add(one departure) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.m == nil {
		d.m = map[sendKey]departure{}
	}
	d.m[one.key] = one
}

// appendOf appends the departure of the command, if there is one.
func (d *departures) appendOf(list []departure, key sendKey) []departure {
	d.mu.Lock()
	defer d.mu.Unlock()
	if one, ok := d.m[key]; ok {
		return append(list, one)
	}
	return list
}

// drop forgets them, but not a later send of the same command.
func (d *departures) drop(list []departure) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, one := range list {
		if d.m[one.key].deliveryNo == one.deliveryNo {
			delete(d.m, one.key)
		}
	}
}

// stamp writes them to the ledger, and forgets them once that is committed.
func (d *departures) stamp(tx *store.Tx, list []departure) error {
	for _, one := range list {
		if err := markDeliverySent(tx, one.deliveryNo, one.at); err != nil {
			return err
		}
	}
	tx.AfterCommit(func() { d.drop(list) })
	return nil
}
