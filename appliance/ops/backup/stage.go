package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/kit/fault"
)

const (
	// unfinished begins the name of every directory of work under way.
	unfinished = ".unfinished"
	// claimWithin is how long after it was made such a directory may still be without its lock.
	claimWithin = time.Hour
	// watchEvery is how often work under way looks at the free space.
	watchEvery = 100 * time.Millisecond
)

// Need is what work is going to write.
type Need struct {
	database    int64
	attachments string // the directory that they come from; they cost room unless they can be linked
	earlier     string // as in carry
	spare       int64  // bytes that must stay free besides the reserve
}

// Need is what a restore of the backup writes.
func (f File) Need() Need {
	return Need{database: f.Size, attachments: beside(f.Path, suffixAttachments)}
}

// NeedBytes is the Need of work that links nothing.
func NeedBytes(n int64) Need { return Need{database: n} }

// Stage gives work an empty directory on the backups' disk and removes it afterwards. It refuses (Conflict) when the need
// would cut into the reserve, and ends work's context when anything does so meanwhile.
func (d Directory) Stage(ctx context.Context, need Need, work func(ctx context.Context, dir string) error) error {
	if err := d.make(); err != nil {
		return err
	}
	_ = d.Sweep() // what stays is in nobody's way
	dir, release, err := d.claim(rand.Text())
	if err != nil {
		return unwritable(err)
	}
	defer release()
	copied, err := carry{from: need.attachments, to: dir, earlier: need.earlier, link: d.linker()}.bytes(ctx)
	if err != nil {
		return failed(err)
	}
	if err := d.checkRoom(need.database+copied, need.spare); err != nil {
		return err
	}
	full := fault.New(fault.Unavailable, "aborted: less than %d MiB were left free in %s", d.reserve()>>20, d.Path())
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
	err = work(ctx, dir)
	if err != nil && errors.Is(context.Cause(ctx), full) {
		return full
	}
	return err
}

// claim makes an empty directory that is the caller's alone, also against other processes, until it is released.
// fs.ErrExist says that another has the name.
func (d Directory) claim(name string) (dir string, release func(), err error) {
	top := filepath.Join(d.Path(), unfinished+"-"+name)
	if err := os.Mkdir(top, 0o700); err != nil {
		return "", nil, err
	}
	lock, err := lockUnfinished(top)
	if err != nil {
		return "", nil, err
	}
	release = func() { _ = removeUnfinished(top, lock) } // else the next sweep does it
	dir = filepath.Join(top, "work")
	if err := os.Mkdir(dir, 0o700); err != nil {
		release()
		return "", nil, err
	}
	return dir, release, nil
}

// lockUnfinished takes the lock that tells work under way from what a crash left. It is on a file, because the lock of a
// directory does not reach the other clients of NFS. A file system without locks must still take backups.
func lockUnfinished(top string) (*os.File, error) {
	lock, err := os.OpenFile(filepath.Join(top, "lock"), os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
	if err == nil && errors.Is(unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		return nil, errors.Join(fs.ErrExist, lock.Close())
	}
	return lock, err
}

// removeUnfinished closes the lock before it removes its file, which NFS would keep.
func removeUnfinished(top string, lock *os.File) error {
	return errors.Join(os.RemoveAll(filepath.Join(top, "work")), lock.Close(), os.RemoveAll(top))
}

// Sweep removes what interrupted work has left. Work under way stays, whoever does it, and so does that of other users.
func (d Directory) Sweep() error {
	entries, err := os.ReadDir(d.Path())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		top := filepath.Join(d.Path(), e.Name())
		if !e.IsDir() || !strings.HasPrefix(e.Name(), unfinished) || beingClaimed(top) {
			continue
		}
		switch lock, lockErr := lockUnfinished(top); {
		case lockErr == nil:
			err = errors.Join(err, removeUnfinished(top, lock))
		case errors.Is(lockErr, unix.ENOSPC): // it has no lock, and a full disk lets none be made
			err = errors.Join(err, os.RemoveAll(top))
		}
	}
	return err
}

// beingClaimed reports whether a directory is new and holds no work yet, so that its maker may be about to lock it.
func beingClaimed(top string) bool {
	entries, _ := os.ReadDir(top)
	if slices.ContainsFunc(entries, fs.DirEntry.IsDir) || len(entries) > 1 {
		return false
	}
	info, err := os.Stat(top)
	return err != nil || time.Since(info.ModTime()) < claimWithin
}
