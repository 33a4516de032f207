package copies

import (
	"testing"

	"signalbox/appliance/kit/fault"
)

func TestARestoreIsPlannedAgainWhenItsTreeWasReplaced(t *testing.T) {
	for replaced, fails := range map[int]bool{0: false, maxPlans - 1: false, maxPlans: true} {
		plans := 0
		_, err := planAgainIfStale(func() (*Restoration, error) {
			plans++
			if plans <= replaced {
				return nil, fault.New(fault.Stale, "replaced")
			}
			return &Restoration{}, nil
		})
		if (err != nil) != fails {
			t.Errorf("with a tree that was replaced %d times: %v", replaced, err)
		}
	}
}
