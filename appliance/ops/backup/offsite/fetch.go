package offsite

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/ops/backup"
)

// Fetch writes the backup into dir as a local one, and returns the path of its database, which appears last. Attachments that
// are missing or damaged in the bucket are only counted: the rest is still worth having. It may be repeated.
func (s *Store) Fetch(ctx context.Context, b Backup, dir string) (path string, lost int, err error) {
	m, err := s.manifest(ctx, b.ID)
	if err != nil {
		return "", 0, err
	}
	path = filepath.Join(dir, m.Name)
	if lost, err = s.fetchFiles(ctx, m.Files, backup.AttachmentDir(path)); err != nil {
		return "", 0, err
	}
	if err := s.download(ctx, m.Parts, path); err != nil {
		return "", 0, err
	}
	s.old.announce(m)
	return path, lost, fsync.Path(dir)
}

// FetchAttachments gives the directory media those of the backup that it lacks or has damaged. lost is as in Fetch.
func (s *Store) FetchAttachments(ctx context.Context, b Backup, media string) (lost int, err error) {
	m, err := s.manifest(ctx, b.ID)
	if err != nil {
		return 0, err
	}
	return s.fetchFiles(ctx, m.Files, media)
}

// FetchNamed downloads those of the named attachments that the backup has intact into the directory media.
func (s *Store) FetchNamed(ctx context.Context, b Backup, names []string, media string) error {
	m, err := s.manifest(ctx, b.ID)
	if err != nil {
		return err
	}
	wanted := map[string]bool{}
	for _, name := range names {
		wanted[name] = true
	}
	files := slices.DeleteFunc(m.Files, func(a attachment) bool { return !wanted[a.Name] })
	_, err = s.fetchFiles(ctx, files, media)
	return err
}

func (s *Store) fetchFiles(ctx context.Context, files []attachment, media string) (lost int, err error) {
	if err := os.MkdirAll(media, 0o700); err != nil {
		return 0, err
	}
	dirs := map[string]bool{media: true, filepath.Dir(media): true}
	for _, a := range files {
		path := filepath.Join(media, a.Name)
		if dirs[filepath.Dir(path)] = true; backup.CheckAttachment(path) == nil {
			continue
		}
		if err := s.download(ctx, s.partsOf(a), path); errors.Is(err, ErrDamaged) {
			lost++
		} else if err != nil {
			return 0, err
		}
	}
	for dir := range dirs {
		err = errors.Join(err, fsync.Path(dir))
	}
	return lost, err
}

// download puts a file in place whole or not at all. The caller syncs the directory.
func (s *Store) download(ctx context.Context, parts []string, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	temp := path + ".tmp"
	_ = os.Remove(temp) // left by a crash; if it stays, OpenFile says so
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(temp) // in vain once it has been renamed
	for _, name := range parts {
		content, err := s.get(ctx, name)
		if err == nil {
			_, err = f.Write(content)
		}
		if err == nil {
			err = f.Sync() // for each part: a large flush at the end would hold up the server's commits
		}
		if err != nil {
			return errors.Join(err, f.Close())
		}
	}
	if err := f.Close(); err != nil {
		return err
	}
	return os.Rename(temp, path)
}
