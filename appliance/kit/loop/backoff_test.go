package loop

import (
	"math"
	"testing"
	"time"
)

func TestBackoff(t *testing.T) {
	b := Backoff{Initial: time.Second, Cap: time.Minute}
	for n, seconds := range map[int]time.Duration{-1: 1, 0: 1, 1: 2, 5: 32, 6: 60, 63: 60, math.MaxInt32: 60} {
		want := seconds * time.Second
		if got, least, most := b.Delay(n), b.Jittered(n, 0), b.Jittered(n, 1); got != want || least != want/2 || most != want {
			t.Errorf("delay %d is %s, with jitter %s to %s; want %s", n, got, least, most, want)
		}
	}
	if got := (Backoff{}).Delay(3); got != 0 {
		t.Errorf("the zero value waits %s", got)
	}
}
