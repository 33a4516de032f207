package beneath

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// ErrNoSafeRename is in the chain when a file system can neither rename without replacing nor link.
var ErrNoSafeRename = errors.New("this driver has neither hard links nor renames that replace nothing, so it cannot be used; " +
	"for FAT and exFAT use the kernel's driver (mount -t vfat or -t exfat) or exfat-fuse")

// checkedRenames keeps this process from making a name between the check and the rename of renameChecked.
var checkedRenames sync.Mutex

// ChecksRenames reports a local disk behind a FUSE driver such as exfat-fuse. Where that has no hard links, RenameNoReplace can only
// look for the name just before it renames. A share gets no such leniency: it answers from a cache, and other machines write to it.
func (r *Root) ChecksRenames() bool {
	return r.fsType == fuseMagic && r.numbersNames && onBlockDevice(r.dev)
}

// renameChecked replaces only a file that another program makes between its two calls. Claiming the name with an empty file first
// would leave that gap open too, and a crash would leave the empty file in the way.
func renameChecked(fd int, base string, dfd int, dbase string) error {
	checkedRenames.Lock()
	defer checkedRenames.Unlock()
	if _, err := freshStat(dfd, dbase); err != unix.ENOENT {
		return cmp.Or[error](err, unix.EEXIST)
	}
	return unix.Renameat(fd, base, dfd, dbase)
}

// The dates that FAT and exFAT hold in every time zone.
var (
	firstFATDate = time.Date(1980, 1, 2, 0, 0, 0, 0, time.UTC)
	lastFATDate  = time.Date(2107, 12, 30, 0, 0, 0, 0, time.UTC)
)

// storableTime moves a time into that range. exfat-fuse shows any time until it is unmounted, and the file would then seem changed.
func (r *Root) storableTime(t time.Time) time.Time {
	switch {
	case !slices.Contains(fat, r.fsType) && !r.ChecksRenames():
		return t
	case t.Before(firstFATDate):
		return firstFATDate
	case t.After(lastFATDate):
		return lastFATDate
	}
	return t
}
