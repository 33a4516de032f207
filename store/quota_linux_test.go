package store

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// refuseWritesBeyond makes pwrite fail in this process from an offset on. Real quotas need a kernel built for them.
func refuseWritesBeyond(offset, errno uint32) error {
	const load, number, fourthArgument = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, 0, 40
	filter := []unix.SockFilter{
		{Code: load, K: number},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_PWRITE64, Jf: 3},
		{Code: load, K: fourthArgument},
		{Code: unix.BPF_JMP | unix.BPF_JGE, K: offset, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | errno},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, e := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program))); e != 0 {
		return e
	}
	return nil
}
