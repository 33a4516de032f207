package daemon

import "testing"

func TestDeviceNumbersAreNeverMixedUp(t *testing.T) {
	// The disk stored as 1 is now device 2, and the one stored as 3 is away.
	devices := Devices{Known: map[uint64]uint64{2: 1}, Reserved: []uint64{1, 3}}
	for present := range uint64(5) {
		stored := devices.stored(present)
		if devices.present(stored) != present || stored == 3 || stored == 1 != (present == 2) {
			t.Errorf("device %d is stored as %d", present, stored)
		}
	}
	if away := devices.present(3); away == 3 || devices.stored(away) != 3 {
		t.Errorf("the disk that is away counts as device %d", away)
	}
}
