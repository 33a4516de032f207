// Package backup keeps checked copies of the database, with their attachments, in one directory, and makes them by schedule.
// It never replaces a finished backup, and deletes only those that the schedule made.
//
// A backup is up to three entries with one stem: the database (.db), the attachments (.media) and the schedule's mark
// (.scheduled). The database gets its name last and loses it first, so whatever is listed is whole.
package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/fault"
	"signalbox/store"
)

const (
	nameLayout        = "signalbox-20060102T150405Z.db"
	suffixAttachments = ".media"
	suffixMark        = ".scheduled"
)

// Source is the database; *store.DB is one.
type Source interface {
	Path() string
	Space(ctx context.Context) (size, free int64, err error)
	Backup(ctx context.Context, path string) error
}

// Directory is the directory of backups. Calls of Add and Stage must not overlap unless they differ in Worker.
type Directory struct {
	DB      Source
	Dir     string // absolute; "": backups beside the database
	Media   string // the server's attachments; "": it has none
	Reserve int64  // bytes of the disk that a copy must leave free
	Worker  Worker

	// Check judges a copy that has passed SQLite's integrity check. It may be nil.
	Check func(context.Context, *store.File) error
	// Free returns the free bytes of a directory's disk; nil asks the system.
	Free func(dir string) (int64, error)
}

// File is a finished backup.
type File struct {
	Path string
	Size int64 // of the database
	At   time.Time
	// Epoch is that of the database from which the schedule made it; "" for a backup that a person made or keeps.
	Epoch string
}

// Scheduled reports whether the backup is the schedule's, which thins it out in time.
func (f File) Scheduled() bool { return f.Epoch != "" }

// beside is the path of another entry of the backup whose database is at path.
func beside(path, suffix string) string { return strings.TrimSuffix(path, ".db") + suffix }

// Path is where the backups are. It is made with the first one.
func (d Directory) Path() string {
	if d.Dir != "" {
		return d.Dir
	}
	return filepath.Join(filepath.Dir(d.DB.Path()), "backups")
}

// List returns the backups, newest first. Other files are left out.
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
			path := filepath.Join(d.Path(), e.Name())
			epoch, _ := os.ReadFile(beside(path, suffixMark)) // in doubt it is a person's
			files = append(files, File{Path: path, Size: info.Size(), At: at, Epoch: strings.TrimSpace(string(epoch))})
		}
	}
	return files, nil
}

// Find returns the backup at path, which may have any name, or the newest one of the directory at path. NotFound when
// there is none.
func Find(path string) (File, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return File{}, fault.New(fault.NotFound, "there is no backup at %s", path)
	case err != nil:
		return File{}, fault.Wrap(fault.Unavailable, err, "the backup cannot be read: %v", err)
	case !info.IsDir():
		return File{Path: path, Size: info.Size()}, nil
	}
	files, err := Directory{Dir: path}.List()
	if err != nil {
		return File{}, err
	}
	if len(files) == 0 {
		return File{}, fault.New(fault.NotFound, "there is no backup in %s", path)
	}
	return files[0], nil
}

// Add copies the database and its attachments, checks all of the copy, and only then gives it its name. Conflict when the
// disk has too little room; nothing was written then.
func (d Directory) Add(ctx context.Context, now time.Time) (File, error) { return d.add(ctx, now, "") }

// add marks the backup as the schedule's when it is given an epoch.
func (d Directory) add(ctx context.Context, now time.Time, epoch string) (f File, err error) {
	size, _, err := d.DB.Space(ctx)
	if err != nil {
		return File{}, err
	}
	err = d.Stage(ctx, size, func(ctx context.Context, dir string) error {
		staged := filepath.Join(dir, "copy.db")
		// Before the copy for the attachments that are deleted right after it, and afterwards for those that came meanwhile.
		if err := d.takeAttachments(ctx, staged); err != nil {
			return failed(err)
		}
		if err := d.DB.Backup(ctx, staged); err != nil {
			return err
		}
		if err := d.takeAttachments(ctx, staged); err != nil {
			return failed(err)
		}
		if err := d.check(ctx, staged); err != nil {
			return fault.Wrap(fault.Unavailable, err, "the copy did not pass its check and was discarded: %v", err)
		}
		if f, err = d.publish(staged, now, epoch); err != nil {
			return failed(err)
		}
		return nil
	})
	return f, err
}

func failed(err error) error { return fault.Wrap(fault.Unavailable, err, "the backup failed: %v", err) }

func (d Directory) check(ctx context.Context, path string) error {
	f, err := store.OpenFile(ctx, path)
	if err != nil {
		return err
	}
	defer f.Close()
	problems, err := f.IntegrityCheck(ctx, false)
	if len(problems) > 0 {
		return errors.New(problems[0])
	}
	if err != nil || d.Check == nil {
		return err
	}
	return d.Check(ctx, f)
}

// naming keeps two workers from taking the same name.
var naming sync.Mutex

// publish names the backup after the first second from now on that no other has.
func (d Directory) publish(staged string, now time.Time, epoch string) (File, error) {
	info, err := os.Stat(staged)
	if err != nil {
		return File{}, err
	}
	naming.Lock()
	defer naming.Unlock()
	f := File{Size: info.Size(), Epoch: epoch}
	for f.At = now.UTC().Truncate(time.Second); ; f.At = f.At.Add(time.Second) {
		f.Path = filepath.Join(d.Path(), f.At.Format(nameLayout))
		if _, err := os.Lstat(f.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return File{}, err
		} else if err != nil && !HasAttachments(f.Path) {
			break
		}
	}
	if epoch != "" {
		err = writeFile(beside(f.Path, suffixMark), strings.NewReader(epoch+"\n"))
	}
	if from := beside(staged, suffixAttachments); err == nil && exists(from) {
		err = os.Rename(from, beside(f.Path, suffixAttachments))
	}
	if err == nil {
		err = syncDir(d.Path())
	}
	if err == nil {
		err = os.Rename(staged, f.Path)
	}
	if err != nil {
		return File{}, errors.Join(err, Remove(f))
	}
	return f, errors.Join(syncDir(d.Path()), syncDir(filepath.Dir(d.Path())))
}

// Remove deletes a backup. The mark goes last: it tells whose the rest is after a crash.
func Remove(f File) error {
	for _, path := range []string{f.Path, beside(f.Path, suffixAttachments), beside(f.Path, suffixMark)} {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// removeRemains deletes marks and attachments of the schedule's backups whose database is gone.
func (d Directory) removeRemains() error {
	entries, err := os.ReadDir(d.Path())
	for _, e := range entries {
		stem, marked := strings.CutSuffix(e.Name(), suffixMark)
		if path := filepath.Join(d.Path(), stem+".db"); marked && strings.HasPrefix(stem, "signalbox-") && !exists(path) {
			err = errors.Join(err, Remove(File{Path: path}))
		}
	}
	return err
}
