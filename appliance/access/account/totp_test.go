package account

import (
	"testing"
	"time"
)

// The flows of this package are tested through their pages, in transport/console.

func TestOneTimeCodesOfRFC6238(t *testing.T) {
	seed := []byte("12345678901234567890")
	for at, code := range map[int64]string{59: "287082", 1111111109: "081804", 1234567890: "005924", 20000000000: "353130"} {
		for off, good := range map[int64]bool{-60: false, -30: true, 0: true, 30: true, 60: false} {
			if got := stepOf(seed, code, time.Unix(at+off, 0)); at+off > 0 && (got == at/30) != good {
				t.Errorf("the code of %d, %d s later: step %d", at, off, got)
			}
		}
	}
}

func TestWaitAfterWrongCodes(t *testing.T) {
	now := time.Now()
	for failures, want := range map[int]time.Duration{4: 0, 5: time.Minute, 6: 2 * time.Minute, 500: 1024 * time.Minute} {
		if got := (factor{failures: failures, failedAt: now}).wait(now); got != want {
			t.Errorf("after %d: %v, want %v", failures, got, want)
		}
	}
}
