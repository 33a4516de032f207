package doctor

import (
	"errors"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	unknownHolder    = "a process that cannot be identified on macOS; `sudo lsof -nP -iTCP -sTCP:LISTEN` names it"
	raiseDescriptors = "Raise `ulimit -n` and `sysctl kern.maxfilesperproc` to %d."
)

func fileSystemType(st *unix.Statfs_t) string { return unix.ByteSliceToString(st.Fstypename[:]) }

func openUnnamed(string) (*os.File, error) { return nil, errors.ErrUnsupported }

// syncAsCommit relies on Go using F_FULLFSYNC, as the database does.
func syncAsCommit(f *os.File) error { return f.Sync() }

// usableDescriptors is the soft limit, which Go has raised as far as the kernel allows. The hard one usually says "unlimited".
func usableDescriptors(limit unix.Rlimit) uint64 { return limit.Cur }

// holder finds nothing: macOS has no /proc.
func holder(*net.TCPAddr) (pid int, program string, open []string) { return 0, "", nil }

// ClockError fails: without cgo there is no call that asks.
func ClockError() (time.Duration, error) { return 0, errors.New("not supported on macOS") }
