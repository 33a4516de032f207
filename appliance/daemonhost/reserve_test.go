package daemonhost

import "testing"

func TestASmallDiskHasASmallReserve(t *testing.T) {
	for free, want := range map[uint64]int64{1 << 40: reserveBytes, 1 << 30: reserveBytes, 96 << 20: 3 << 20, 32 << 20: 0} {
		if got := reserveFor(free); got != want {
			t.Errorf("with %d bytes free, the reserve has %d, want %d", free, got, want)
		}
	}
}
