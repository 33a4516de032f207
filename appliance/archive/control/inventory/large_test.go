package inventory

import (
	"context"
	"testing"

	"signalbox/appliance/kit/fault"
)

func TestLargeTreesAreLoadedInTurns(t *testing.T) {
	i := New(nil, Options{})
	release, err := i.AwaitLarge(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, free := i.TryLarge(); free {
		t.Error("two have the turn")
	}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := i.AwaitLarge(impatient); !fault.Is(err, fault.Canceled) {
		t.Errorf("a wait that was ended: %v", err)
	}
	release()
	release, free := i.TryLarge()
	if !free {
		t.Fatal("the turn was not given back")
	}
	release()
}
