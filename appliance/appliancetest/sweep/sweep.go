// Package sweep sizes the tests of very many cases: a sample under the race detector, where each case costs several times as much
// and the hundredth shows no race that the first did not; short for each change; long before a release.
package sweep

import "os"

// Size returns sample where SIGNALBOX_SAMPLE is set, as by `make race`, and whole otherwise, as in `make test-all`.
func Size[T any](sample, whole T) T {
	if os.Getenv("SIGNALBOX_SAMPLE") != "" {
		return sample
	}
	return whole
}

// IsLong reports whether SIGNALBOX_LONG is set, as by `make trials` and `make release-check`.
func IsLong() bool { return os.Getenv("SIGNALBOX_LONG") != "" }

// Length returns long before a release, and short for each change.
func Length[T any](short, long T) T {
	if IsLong() {
		return long
	}
	return short
}
