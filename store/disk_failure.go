package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"signalbox/appliance/kit/fault"
)

const (
	reasonDiskFailed  = "disk_failed"
	messageDiskFailed = "the database's disk has failed or is disconnected; reconnect or repair it, then start Signalbox again"
)

// diskErrors are what a file system returns once its device, its server or its mount has gone.
var diskErrors = []syscall.Errno{syscall.EIO, syscall.EROFS, syscall.ENOENT, syscall.ENXIO, syscall.ENODEV, syscall.ESTALE, syscall.ENOTCONN}

// DiskFailed reports whether a fault.Corrupt is about the disk. The database may then be intact, and restoring a backup over it
// would lose data.
func DiskFailed(err error) bool { return fault.HasReason(err, reasonDiskFailed) }

func diskFailure(cause error) *fault.Error {
	return fault.Wrap(fault.Corrupt, cause, messageDiskFailed).Because(reasonDiskFailed)
}

// diagnose says whether a fatal error is the disk's or the file's. It tries the disk, because SQLite reports a failed read as corruption.
func diagnose(path string, err error) *fault.Error {
	if f, ok := errors.AsType[*fault.Error](err); ok && DiskFailed(f) {
		return f
	}
	if cause := probeDisk(path); cause != nil {
		return diskFailure(cause)
	}
	if isIOError(sqliteCode(err)) {
		return diskFailure(err)
	}
	return fault.Wrap(fault.Corrupt, err, "%s", codeMessage(fault.Corrupt))
}

func isIOError(code int) bool {
	return code&codePrimaryMask == codeIOErr && faultCode(code) == fault.Corrupt
}

// probeDisk returns an error only if it shows that the disk of path has failed; a full one has not.
func probeDisk(path string) error {
	err := writeProbe(filepath.Dir(path))
	errno, _ := errors.AsType[syscall.Errno](err)
	if slices.Contains(diskErrors, errno) {
		return errno
	}
	return nil
}

// writeProbe writes and syncs, since a read could be served from the page cache.
func writeProbe(dir string) error {
	f, err := os.CreateTemp(dir, ".probe-")
	if err != nil {
		return err
	}
	err = os.Remove(f.Name())
	if err == nil {
		_, err = f.WriteString("probe")
	}
	return errors.Join(err, f.Sync(), f.Close())
}
