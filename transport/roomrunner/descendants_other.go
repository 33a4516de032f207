//go:build !linux

package roomrunner

import (
	"os"
	"syscall"
)

// Outside Linux, an orphan cannot be traced to its run. A stop reaches only the program and its process group, and is never confirmed.

func ownBinary() (string, error) { return os.Executable() }

func adoptOrphans() bool { return false }

type descendant struct{ group int }

func descendants() []descendant { return nil }

func (descendant) signal(syscall.Signal) {}
