// Package sweep sizes the tests of very many cases: a sample in CI and under the race detector, where time is short; whole in
// `make test-all`; long before a release.
package sweep

import "os"

// IsSample reports whether SIGNALBOX_SAMPLE is set, as by .ci/run and `make race`.
func IsSample() bool { return os.Getenv("SIGNALBOX_SAMPLE") != "" }

// Size returns sample in a sample, and whole otherwise.
func Size[T any](sample, whole T) T {
	if IsSample() {
		return sample
	}
	return whole
}

// IsLong reports whether SIGNALBOX_LONG is set, as by `make trials` and `make release-check`.
func IsLong() bool { return os.Getenv("SIGNALBOX_LONG") != "" }

// Length returns long before a release, and short otherwise.
func Length[T any](short, long T) T {
	if IsLong() {
		return long
	}
	return short
}
