package roomrunner

import "golang.org/x/sys/unix"

// hideProcess keeps commands, which run as the same user, from reading the runner's environment and memory through /proc.
func hideProcess() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }
