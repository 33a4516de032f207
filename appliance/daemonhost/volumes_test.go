package daemonhost

import "testing"

func TestDisksKeepTheirStoredNumbers(t *testing.T) {
	k := &knownRoots{volumes: map[string]knownVolume{}}
	stored := func(mounted ...mountedRoot) map[uint64]uint64 { return k.numberDevices(mounted).Known }
	if got := stored(mountedRoot{"a", "A", 1, true}, mountedRoot{"b", "B", 2, false}); got[1] != 1 || got[2] != 2 {
		t.Errorf("what earlier versions stored is lost: %v", got)
	}
	if got := stored(mountedRoot{"a", "A", 2, true}, mountedRoot{"b", "B", 1, false}); got[2] != 1 || got[1] != 2 {
		t.Errorf("after a swap: %v", got)
	}
	if got := stored(mountedRoot{"c", "C", 2, false}); got[2] == 2 {
		t.Error("a new disk has the number of one that is away")
	}
	if got := stored(mountedRoot{"a", "a copy of A", 1, true}); got[1] == 1 {
		t.Error("another disk without inodes inherits the digests of the one before")
	}
}
