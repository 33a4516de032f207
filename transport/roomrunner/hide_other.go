//go:build !linux

package roomrunner

// hideProcess has no equivalent outside Linux.
func hideProcess() error { return nil }
