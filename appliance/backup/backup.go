// Package backup keeps checked copies of the database in one directory beside it. It never replaces or deletes a finished copy.
package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/fault"
	"signalbox/store"
)

const (
	nameLayout = "signalbox-20060102T150405Z.db"
	// minReserve leaves room for the write-ahead log, which may grow while the copy is made.
	minReserve = 256 << 20
)

// Source is the database; *store.DB is one.
type Source interface {
	Path() string
	Space(ctx context.Context) (size, free int64, err error)
	Backup(ctx context.Context, path string) error
}

// Directory is the directory of copies. Calls of Add and Sweep must not overlap.
type Directory struct {
	DB      Source
	Reserve int64 // bytes of the disk that a copy must leave free
}

// File is a finished copy.
type File struct {
	Path string
	Size int64
	At   time.Time
}

// Path is where the copies are. It is made with the first one.
func (d Directory) Path() string { return filepath.Join(filepath.Dir(d.DB.Path()), "backups") }

// staging holds a copy until it has passed its check.
func (d Directory) staging() string { return filepath.Join(d.Path(), ".unfinished") }

// Sweep removes what an interrupted Add left.
func (d Directory) Sweep() error { return os.RemoveAll(d.staging()) }

// List returns the copies, newest first. Other files are left out.
func (d Directory) List() ([]File, error) {
	entries, err := os.ReadDir(d.Path())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fault.Wrap(fault.Unavailable, err, "the backups cannot be listed: %v", err)
	}
	var files []File
	for _, e := range slices.Backward(entries) {
		at, err := time.Parse(nameLayout, e.Name())
		if err != nil {
			continue
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			files = append(files, File{Path: filepath.Join(d.Path(), e.Name()), Size: info.Size(), At: at})
		}
	}
	return files, nil
}

// Add copies the database, checks all of the copy, and only then gives it its name. Conflict when the disk has too little room.
func (d Directory) Add(ctx context.Context, now time.Time) (File, error) {
	if err := errors.Join(d.Sweep(), os.MkdirAll(d.staging(), 0o700)); err != nil {
		return File{}, failed(err)
	}
	defer func() { _ = d.Sweep() }() // else the next one does it
	if err := d.checkRoom(ctx); err != nil {
		return File{}, err
	}
	staged := filepath.Join(d.staging(), "copy.db")
	if err := d.DB.Backup(ctx, staged); err != nil {
		return File{}, err
	}
	if err := check(ctx, staged); err != nil {
		return File{}, fault.Wrap(fault.Unavailable, err, "the copy did not pass its check and was discarded: %v", err)
	}
	f, err := d.publish(staged, now)
	if err != nil {
		return File{}, failed(err)
	}
	return f, nil
}

func failed(err error) error { return fault.Wrap(fault.Unavailable, err, "the backup failed: %v", err) }

func (d Directory) checkRoom(ctx context.Context) error {
	size, _, err := d.DB.Space(ctx)
	if err != nil {
		return err
	}
	free, _, err := DiskSpace(d.Path())
	if err != nil {
		return failed(err)
	}
	if reserve := max(d.Reserve, minReserve); free-size < reserve {
		return fault.New(fault.Conflict, "not enough disk space: the backup needs %d MiB and must leave %d MiB, but only %d MiB are free in %s",
			size>>20+1, reserve>>20, free>>20, d.Path())
	}
	return nil
}

func check(ctx context.Context, path string) error {
	f, err := store.OpenFile(ctx, path)
	if err != nil {
		return err
	}
	defer f.Close()
	problems, err := f.IntegrityCheck(ctx, false)
	if len(problems) > 0 {
		return errors.New(problems[0])
	}
	return err
}

// publish names the copy after the first second from now on that no other has.
func (d Directory) publish(staged string, now time.Time) (File, error) {
	info, err := os.Stat(staged)
	if err != nil {
		return File{}, err
	}
	for at := now.UTC().Truncate(time.Second); ; at = at.Add(time.Second) {
		f := File{Path: filepath.Join(d.Path(), at.Format(nameLayout)), Size: info.Size(), At: at}
		if _, err := os.Lstat(f.Path); errors.Is(err, fs.ErrNotExist) {
			return f, errors.Join(os.Rename(staged, f.Path), syncDir(d.Path()), syncDir(filepath.Dir(d.Path())))
		} else if err != nil {
			return File{}, err
		}
	}
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// DiskSpace returns the bytes that this process may still use on the file system of a path, and its size.
func DiskSpace(path string) (free, total int64, err error) {
	var st unix.Statfs_t
	err = unix.Statfs(path, &st)
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize), err
}
