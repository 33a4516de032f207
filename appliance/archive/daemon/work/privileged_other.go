//go:build !linux

package work

import "os"

func privileged() bool { return os.Geteuid() == 0 }
