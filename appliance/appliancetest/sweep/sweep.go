// Package sweep lets a test of very many cases take a sample of them under the race detector, where each costs several times as
// much and the hundredth shows no race that the first did not.
package sweep

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Size returns sample if SIGNALBOX_SAMPLE matches the name of the test, else whole. `make test` sets it to the pattern that
// `make sweep` runs, so no test is cut short that does not also run whole.
func Size[T any](t testing.TB, sample, whole T) T {
	t.Helper()
	pattern := os.Getenv("SIGNALBOX_SAMPLE")
	name, _, _ := strings.Cut(t.Name(), "/")
	matches, err := regexp.MatchString(pattern, name)
	if err != nil {
		t.Fatalf("SIGNALBOX_SAMPLE: %v", err)
	}
	if pattern != "" && matches {
		return sample
	}
	return whole
}
