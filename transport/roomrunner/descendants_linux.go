package roomrunner

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// ownBinary still names the running binary after an upgrade has replaced its file.
func ownBinary() (string, error) { return "/proc/self/exe", nil }

// adoptOrphans makes this process the parent of every descendant that loses its own, and reports whether that worked.
func adoptOrphans() bool { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == nil }

// descendant is identified by its id and start time together, because ids are reused.
type descendant struct {
	pid, parent, group int
	started            uint64 // clock ticks since boot
}

// descendants lists those of this process, parents first.
func descendants() []descendant {
	self, err := readProcess("self")
	if err != nil || self.pid != os.Getpid() {
		return nil // The ids in the /proc of another namespace would name other processes.
	}
	entries, _ := os.ReadDir("/proc") // A partial list is still of use.
	children := map[int][]descendant{}
	for _, entry := range entries {
		if _, err := strconv.Atoi(entry.Name()); err != nil {
			continue
		}
		if p, err := readProcess(entry.Name()); err == nil {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	found := []descendant{self}
	for i := 0; i < len(found); i++ {
		parent := found[i]
		// The list is not a snapshot, so a parent's id may have belonged to another process before or after it was read.
		if !parent.exists() {
			continue
		}
		for _, child := range children[parent.pid] {
			if child.started >= parent.started {
				found = append(found, child)
			}
		}
		delete(children, parent.pid)
	}
	return found[1:]
}

func readProcess(name string) (p descendant, err error) {
	stat, err := os.ReadFile("/proc/" + name + "/stat")
	if err != nil {
		return p, err
	}
	// The second field is the program's name, which may contain spaces and parentheses.
	pid, _, _ := strings.Cut(string(stat), " ")
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 20 {
		return p, syscall.ESRCH
	}
	if p.pid, err = strconv.Atoi(pid); err != nil {
		return p, err
	}
	if p.parent, err = strconv.Atoi(fields[1]); err != nil {
		return p, err
	}
	if p.group, err = strconv.Atoi(fields[2]); err != nil {
		return p, err
	}
	p.started, err = strconv.ParseUint(fields[19], 10, 64)
	return p, err
}

func (p descendant) exists() bool {
	now, err := readProcess(strconv.Itoa(p.pid))
	return err == nil && now.started == p.started
}

// signal takes a handle (a pidfd) before it checks the start time, so that the id cannot pass to another process in between.
func (p descendant) signal(sig syscall.Signal) {
	handle, err := os.FindProcess(p.pid)
	if err != nil {
		return
	}
	defer func() { _ = handle.Release() }()
	if p.exists() {
		_ = handle.Signal(sig) // A process that may not be signalled stays, and is reported as still running.
	}
}
