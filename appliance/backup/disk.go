package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/fault"
)

const (
	// minReserve leaves room for the write-ahead log, which may grow while the copy is made.
	minReserve = 256 << 20
	// watchEvery is how often work under way looks at the free space.
	watchEvery = 100 * time.Millisecond
)

// Worker is who works in the directory. Each has a place of its own for unfinished work, so none waits for another.
type Worker string

// The workers.
const (
	ForRequest     Worker = ""
	ForSchedule    Worker = "-schedule"
	ForCommandLine Worker = "-verify"
)

func (d Directory) staging(w Worker) string { return filepath.Join(d.Path(), ".unfinished"+string(w)) }

// make makes the directory, but none above it: a mistyped path or a disk that is not mounted must not put the backups on
// another disk than the one that was meant.
func (d Directory) make() error {
	switch err := os.Mkdir(d.Path(), 0o700); {
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.Unavailable, "there is no directory %s to hold backup.dir: mount its disk, make it, or correct the setting",
			filepath.Dir(filepath.Clean(d.Path())))
	case err != nil && !errors.Is(err, fs.ErrExist):
		return unwritable(err)
	}
	return nil
}

func unwritable(err error) error {
	return fault.Wrap(fault.Unavailable, err, "the directory of backups cannot be written to: %v", err)
}

// Stage gives work an empty directory on the backups' disk and removes it afterwards. It refuses (Conflict) when need bytes
// would cut into the reserve, and ends work's context when anything does so meanwhile.
func (d Directory) Stage(ctx context.Context, need int64, work func(ctx context.Context, dir string) error) error {
	if err := d.make(); err != nil {
		return err
	}
	dir := d.staging(d.Worker)
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return unwritable(err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // else the next one does it
	if err := d.checkRoom(need, 0); err != nil {
		return err
	}
	full := fault.New(fault.Unavailable, "given up: less than %d MiB were left free in %s", d.reserve()>>20, d.Path())
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel(nil)
	watch.Go(func() {
		for tick := time.Tick(watchEvery); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick:
			}
			if free, err := d.free(); err == nil && free < d.reserve() {
				cancel(full)
			}
		}
	})
	err := work(ctx, dir)
	if err != nil && errors.Is(context.Cause(ctx), full) {
		return full
	}
	return err
}

// Sweep removes what interrupted work has left. None may be under way.
func (d Directory) Sweep() error {
	return errors.Join(os.RemoveAll(d.staging(ForRequest)), os.RemoveAll(d.staging(ForSchedule)), os.RemoveAll(d.staging(ForCommandLine)))
}

// checkRoom refuses a copy of need bytes that would leave less than the reserve and more bytes.
func (d Directory) checkRoom(need, more int64) error {
	free, err := d.free()
	if err != nil {
		return failed(err)
	}
	if leave := d.reserve() + more; free-need < leave {
		return fault.New(fault.Conflict, "not enough disk space: the copy needs %d MiB and must leave %d MiB, but only %d MiB are free in %s",
			need>>20+1, leave>>20, free>>20, d.Path())
	}
	return nil
}

func (d Directory) reserve() int64 { return max(d.Reserve, minReserve) }

func (d Directory) free() (int64, error) {
	if d.Free != nil {
		return d.Free(d.Path())
	}
	free, _, err := DiskSpace(d.Path())
	return free, err
}

// DiskSpace returns the bytes that this process may still use on the file system of a path, and its size.
func DiskSpace(path string) (free, total int64, err error) {
	var st unix.Statfs_t
	err = unix.Statfs(path, &st)
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize), err
}

// exists reports whether there is such an entry. One that cannot be looked at counts: nothing is removed on a guess.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// writeFile puts a file of mode 0600 in place, whole or not at all. The caller syncs the directory.
func writeFile(path string, content io.Reader) error {
	tmp := path + ".tmp"
	f, err := os.OpenFile(tmp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(tmp) }() // in vain once it has been renamed
	_, err = io.Copy(f, content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(tmp, path)
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
