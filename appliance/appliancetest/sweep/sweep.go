// Package sweep lets a test of very many cases take a sample of them under the race detector, where each costs several times as
// much and the hundredth shows no race that the first did not.
package sweep

import "os"

// Size returns sample where SIGNALBOX_SAMPLE is set, as by `make race`, and whole otherwise, as in `make test`.
func Size[T any](sample, whole T) T {
	if os.Getenv("SIGNALBOX_SAMPLE") != "" {
		return sample
	}
	return whole
}
