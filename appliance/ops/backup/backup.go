// Package backup keeps checked copies of the database, with their attachments, in one directory, and makes them by schedule.
// It never replaces a finished backup, and deletes only those that this server's schedule made.
//
// A backup is up to four entries with one stem: the database (.db), the attachments (.media), the checksums of both (.checksums)
// and the schedule's mark (.scheduled). The database gets its name last and loses it first, so whatever is listed is whole.
package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/fsync"
	"signalbox/store"
)

const (
	nameLayout        = "signalbox-20060102T150405Z.db"
	suffixAttachments = ".media"
	suffixChecksums   = ".checksums"
	suffixMark        = ".scheduled"

	// ahead is how far a name may be ahead of a clock that is right: another had its second, or another machine gave it.
	ahead = time.Minute
)

// Source is the database; *store.DB is one.
type Source interface {
	Path() string
	Space(ctx context.Context) (size, free int64, err error)
	Backup(ctx context.Context, path string) error
}

// Directory is the directory of backups. Any number of goroutines and servers may work in it at once.
type Directory struct {
	DB      Source
	Dir     string      // absolute; "": backups beside the database
	DataDir string      // absolute; may be ""
	Media   string      // the server's attachments; "": it has none
	Reserve int64       // bytes of the disk that a copy must leave free
	Owner   string      // see Mark; "" when it is not known
	Clock   clock.Clock // nil: the system's

	// Check judges a copy that has passed SQLite's integrity check. It may be nil.
	Check func(context.Context, *store.File) error
	// BadCopy is called when the database could not be copied, or the copy failed its check. It may be nil.
	BadCopy func(context.Context)
	// Added is called when Add has made a backup. It may be nil.
	Added func()
	// Free returns the free bytes of a directory's disk; nil asks the system.
	Free func(dir string) (int64, error)

	link  func(from, to string) error // nil: os.Link
	doubt bool                        // the newest backup's attachments may be damaged, and a link would pass that on to every later one
}

// File is a finished backup.
type File struct {
	Path string
	Size int64 // of the database
	At   time.Time
	Mark
	Abandoned bool // a restore went back to before it
}

// Scheduled reports whether the backup is a schedule's, which thins it out in time.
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

// List returns the backups, newest first. Those dated in the future come last: a clock was wrong, and whatever was made
// under the present one is newer. Other files are left out.
func (d Directory) List() ([]File, error) {
	entries, err := os.ReadDir(d.Path())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fault.Wrap(fault.Unavailable, err, "the backups cannot be listed: %v", err)
	}
	var files, future []File
	latest := cmp.Or(d.Clock, clock.System()).Now().Add(ahead)
	for _, e := range slices.Backward(entries) {
		at, err := time.Parse(nameLayout, e.Name())
		if err != nil {
			continue
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			path := filepath.Join(d.Path(), e.Name())
			if f := (File{Path: path, Size: info.Size(), At: at, Mark: readMark(path)}); at.After(latest) {
				future = append(future, f)
			} else {
				files = append(files, f)
			}
		}
	}
	files = append(files, future...)
	d.markAbandoned(files)
	return files, nil
}

// Find returns the backup at path, which may have any name, or the newest one of the directory at path. It passes over
// those of other servers, and then abandoned ones, if it can. NotFound when there is none.
func (d Directory) Find(path string) (File, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return File{}, fault.New(fault.NotFound, "there is no backup at %s", path)
	case err != nil:
		return File{}, fault.Wrap(fault.Unavailable, err, "the backup cannot be read: %v", err)
	case !info.IsDir():
		at, _ := time.Parse(nameLayout, info.Name()) // zero for another name
		return File{Path: path, Size: info.Size(), At: at, Mark: readMark(path)}, nil
	}
	d.Dir = path
	files, err := d.List()
	if err != nil {
		return File{}, err
	}
	if len(files) == 0 {
		return File{}, fault.New(fault.NotFound, "there is no backup in %s", path)
	}
	own := slices.DeleteFunc(slices.Clone(files), func(f File) bool { return f.Owner != "" && f.Owner != d.Owner })
	if len(own) > 0 {
		files = own
	}
	wanted := slices.IndexFunc(files, func(f File) bool { return !f.Abandoned })
	return files[max(wanted, 0)], nil
}

// Add copies the database and its attachments, checks all of the copy, and only then gives it its name. Conflict when the
// disk has too little room; nothing was written then.
func (d Directory) Add(ctx context.Context, now time.Time) (File, error) {
	d.doubt = true // a backup by hand is the remedy for a failed restore test
	f, err := d.add(ctx, now, Mark{}, 0)
	if err == nil && d.Added != nil {
		d.Added()
	}
	return f, err
}

// add marks the backup as the schedule's when it is given a mark, and leaves spare bytes free besides the reserve.
func (d Directory) add(ctx context.Context, now time.Time, mark Mark, spare int64) (f File, err error) {
	size, _, err := d.DB.Space(ctx)
	if err != nil {
		return File{}, err
	}
	need := Need{database: size, attachments: d.Media, earlier: d.earlierAttachments(), spare: spare}
	bad := false
	err = d.Stage(ctx, need, func(ctx context.Context, dir string) error {
		staged := filepath.Join(dir, "copy.db")
		// Before the copy for the attachments that are deleted right after it, and afterwards for those that came meanwhile.
		if err := d.takeAttachments(ctx, staged, need.earlier); err != nil {
			return failed(err)
		}
		if err := d.DB.Backup(ctx, staged); err != nil {
			bad = true
			return err
		}
		if err := d.takeAttachments(ctx, staged, need.earlier); err != nil {
			return failed(err)
		}
		if err := d.check(ctx, staged); err != nil {
			bad = true
			return fault.Wrap(fault.Unavailable, err, "the copy did not pass its check and was discarded: %v", err)
		}
		sums, err := checksumsOf(ctx, staged)
		if err != nil {
			return failed(err)
		}
		if f, err = d.publish(staged, now, mark, sums); err != nil {
			return failed(err)
		}
		return nil
	})
	if bad && d.BadCopy != nil {
		d.BadCopy(ctx)
	}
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

// claimName finds the first second from now on that no other backup has, and holds it until it is released.
func (d Directory) claimName(now time.Time) (f File, release func(), err error) {
	for f.At = now.UTC().Truncate(time.Second); ; f.At = f.At.Add(time.Second) {
		f.Path = filepath.Join(d.Path(), f.At.Format(nameLayout))
		if _, release, err = d.claim(filepath.Base(f.Path)); errors.Is(err, fs.ErrExist) {
			continue
		} else if err != nil {
			return File{}, nil, err
		}
		_, err = os.Lstat(f.Path)
		if errors.Is(err, fs.ErrNotExist) && !HasAttachments(f.Path) {
			return f, release, nil
		}
		if release(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return File{}, nil, err
		}
	}
}

// publish gives the staged backup its name.
func (d Directory) publish(staged string, now time.Time, mark Mark, sums Checksums) (File, error) {
	info, err := os.Stat(staged)
	if err != nil {
		return File{}, err
	}
	f, release, err := d.claimName(now)
	if err != nil {
		return File{}, err
	}
	defer release()
	if f.Size, f.Mark = info.Size(), mark; f.Scheduled() {
		err = mark.write(f.Path)
	}
	if err == nil {
		err = sums.write(f.Path)
	}
	if from := beside(staged, suffixAttachments); err == nil && exists(from) {
		err = os.Rename(from, beside(f.Path, suffixAttachments))
	}
	if err == nil {
		err = fsync.Path(d.Path())
	}
	if err == nil {
		err = os.Rename(staged, f.Path)
	}
	if err != nil {
		return File{}, errors.Join(err, Remove(f))
	}
	return f, errors.Join(fsync.Path(d.Path()), fsync.Path(filepath.Dir(d.Path())))
}

// Remove deletes a backup. The mark goes last: it tells whose the rest is after a crash.
func Remove(f File) error {
	for _, path := range []string{f.Path, beside(f.Path, suffixAttachments), beside(f.Path, suffixChecksums), beside(f.Path, suffixMark)} {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// removeRemains deletes marks and attachments of one schedule's backups whose database is gone.
func (d Directory) removeRemains(own Mark) error {
	entries, err := os.ReadDir(d.Path())
	for _, e := range entries {
		stem, marked := strings.CutSuffix(e.Name(), suffixMark)
		if path := filepath.Join(d.Path(), stem+".db"); marked && !exists(path) && own.owns(readMark(path)) {
			err = errors.Join(err, Remove(File{Path: path}))
		}
	}
	return err
}
