package doctor

import (
	"cmp"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

const (
	unknownHolder    = "a process that this user cannot see; `sudo ss -ltnp` names it"
	raiseDescriptors = "Set `LimitNOFILE=%d` in the unit, or `--ulimit nofile` of the container."
)

var fileSystemTypes = map[uint32]string{
	unix.NFS_SUPER_MAGIC: "nfs", unix.SMB_SUPER_MAGIC: "smbfs", unix.SMB2_SUPER_MAGIC: "smbfs", unix.CIFS_SUPER_MAGIC: "smbfs",
	unix.CEPH_SUPER_MAGIC: "ceph", unix.AFS_SUPER_MAGIC: "afs", unix.AFS_FS_MAGIC: "afs", unix.FUSE_SUPER_MAGIC: "fuse",
	unix.V9FS_MAGIC: "9p", unix.OVERLAYFS_SUPER_MAGIC: "overlay", unix.TMPFS_MAGIC: "tmpfs", unix.RAMFS_MAGIC: "tmpfs",
}

func fileSystemType(st *unix.Statfs_t) string {
	if st.Type == 0 {
		return ""
	}
	return cmp.Or(fileSystemTypes[uint32(st.Type)], "other")
}

func openUnnamed(dir string) (*os.File, error) {
	return os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
}

func syncAsCommit(f *os.File) error {
	return os.NewSyscallError("fdatasync", unix.Fdatasync(int(f.Fd())))
}

func usableDescriptors(limit unix.Rlimit) uint64 { return limit.Max }

// holder finds the process that listens at an address, as far as /proc shows it to this user, and what it has open.
func holder(wanted *net.TCPAddr) (pid int, program string, open []string) {
	const listening = 10 // TCP_LISTEN
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, "", nil
	}
	//lint:ignore SA1019 netlink is faster, but would be another module for one look
	v4, _ := proc.NetTCP() // a kernel may lack either
	//lint:ignore SA1019 the same
	v6, _ := proc.NetTCP6()
	sockets := map[string]bool{}
	for _, s := range append(v4, v6...) {
		overlaps := wanted.IP == nil || wanted.IP.IsUnspecified() || s.LocalAddr.IsUnspecified() || s.LocalAddr.Equal(wanted.IP)
		if s.St == listening && s.LocalPort == uint64(wanted.Port) && overlaps {
			sockets["socket:["+strconv.FormatUint(s.Inode, 10)+"]"] = true
		}
	}
	all, _ := proc.AllProcs()
	for _, p := range all {
		open, _ = p.FileDescriptorTargets()
		if slices.ContainsFunc(open, func(target string) bool { return sockets[target] }) {
			program, _ = p.Comm()
			return p.PID, program, open
		}
	}
	return 0, "", nil
}

// ClockError asks the kernel how wrong its clock may be. The sandbox of a service forbids the question.
func ClockError() (time.Duration, error) {
	var state unix.Timex
	_, err := unix.Adjtimex(&state)
	return time.Duration(state.Maxerror) * time.Microsecond, err
}
