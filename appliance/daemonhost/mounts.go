package daemonhost

import (
	"os"

	"golang.org/x/sys/unix"

	"signalbox/appliance/kit/wake"
)

// watchMounts signals each change of the mount table until stop is called. Without /proc it signals nothing.
func watchMounts() (changed <-chan struct{}, stop func()) {
	table, err := unix.Open("/proc/self/mountinfo", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, func() {}
	}
	stopped, stopper, err := os.Pipe()
	if err != nil {
		_ = unix.Close(table)
		return nil, func() {}
	}
	changes, done := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(done)
		pollMounts(table, int(stopped.Fd()), changes)
	}()
	return changes, func() {
		_ = stopper.Close()
		<-done
		_ = stopped.Close()
		_ = unix.Close(table)
	}
}

func pollMounts(table, stopped int, changes chan<- struct{}) {
	for {
		fds := []unix.PollFd{{Fd: int32(table), Events: unix.POLLPRI}, {Fd: int32(stopped), Events: unix.POLLIN}}
		_, err := unix.Poll(fds, -1)
		if err == unix.EINTR {
			continue
		}
		if err != nil || fds[1].Revents != 0 {
			return
		}
		wake.Hint(changes)
	}
}
