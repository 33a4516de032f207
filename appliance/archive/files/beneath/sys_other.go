//go:build !linux

package beneath

import (
	"golang.org/x/sys/unix"
)

// The guarantees of this package rest on Linux, so no root opens elsewhere. The rest of this file is never reached: it lets the
// one binary, which is also the server and the command line, compile.
func openRoot(string) (int, error) { return -1, unix.ENOSYS }

const oPath, oLargeFile, oDirect, utimeNow, utimeOmit, fuseMagic = 0, 0, 0, 0, 0, 0

var remote, renumbered, fat, keepsInodes, flushedWhole []uint32

func openBeneath(int, string, int, uint32) (int, error) { return -1, unix.ENOSYS }
func faccessat2(int, string, uint32, int) error         { return unix.ENOSYS }
func renameExclusive(int, string, int, string) error    { return unix.ENOSYS }
func getdents(int, []byte) (int, error)                 { return 0, unix.ENOSYS }
func birth(int) int64                                   { return 0 }
func syncfs(int) error                                  { return unix.ENOSYS }
func fallocate(int, int64) error                        { return unix.ENOSYS }
func cloneFile(int, int) error                          { return unix.ENOSYS }
func fragmentSize(*unix.Statfs_t) uint64                { return 0 }
func setTimes(int, string, [2]timespec) error           { return unix.ENOSYS }
func ownCache(int) string                               { return "" }
func stopReadahead(int)                                 {}
func readAhead(int)                                     {}
func dropPages(int, int64, int64)                       {}
func freshStat(int, string) (Stat, error)               { return Stat{}, unix.ENOSYS }

// InUse has no evidence here.
func (r *Root) InUse(string) bool { return false }

// InUse has no evidence here.
func (f *File) InUse() bool { return false }
