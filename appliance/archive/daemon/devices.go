package daemon

import (
	"context"
	"slices"

	"signalbox/appliance/archive/backend/hashcache"
)

// Devices translates between the number that a disk has now and the one under which the database knows it: a USB disk gets
// whichever number is free when it is plugged in. The zero value changes nothing.
type Devices struct {
	// Known has the stored number of each mounted disk of a root, by its present one. No two are equal.
	Known map[uint64]uint64
	// Reserved are the stored numbers of all roots, also of those whose disk is away.
	Reserved []uint64
}

// displaced marks a device that has no root and got the number under which a root's disk is stored. Linux never sets this bit.
const displaced = 1 << 63

// stored is the number in the database. 0, which stands for no device, stays.
func (t Devices) stored(present uint64) uint64 {
	if number, ok := t.Known[present]; ok {
		return number
	}
	if slices.Contains(t.Reserved, present) {
		return present | displaced
	}
	return present &^ displaced
}

// present undoes stored. A disk that is away gets a number that no device has.
func (t Devices) present(stored uint64) uint64 {
	for present, number := range t.Known {
		if number == stored {
			return present
		}
	}
	if _, taken := t.Known[stored]; taken || slices.Contains(t.Reserved, stored) {
		return stored | displaced
	}
	if slices.Contains(t.Reserved, stored&^displaced) {
		return stored &^ displaced
	}
	return stored
}

// Cache returns a view of a stored cache that takes present numbers.
func (t Devices) Cache(stored hashcache.Cache) hashcache.Cache { return renumberedCache{stored, t} }

type renumberedCache struct {
	stored  hashcache.Cache
	devices Devices
}

// Get implements hashcache.Cache.
func (c renumberedCache) Get(ctx context.Context, keys []hashcache.Key, found func(int, hashcache.Value)) error {
	keys = slices.Clone(keys)
	for i := range keys {
		keys[i].Device = c.devices.stored(keys[i].Device)
	}
	return c.stored.Get(ctx, keys, found)
}

// Put implements hashcache.Cache.
func (c renumberedCache) Put(ctx context.Context, entries []hashcache.Entry) error {
	entries = slices.Clone(entries)
	for i := range entries {
		entries[i].Key.Device = c.devices.stored(entries[i].Key.Device)
	}
	return c.stored.Put(ctx, entries)
}
