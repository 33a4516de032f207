package demo

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

const (
	directoryPrefix = "signalbox-demo-"
	// maxParent leaves room for the demo's Unix sockets, whose paths hold 103 bytes on macOS.
	maxParent = 55
)

// directory holds all files of one demo. It is locked while its demo lives; the kernel releases the lock however that ends.
type directory struct {
	path string
	lock *os.File
}

func tempDir() string {
	dir, err := filepath.Abs(os.TempDir())
	if err != nil || len(dir) > maxParent {
		return "/tmp"
	}
	return dir
}

// marker is the file that proves that a demo created the directory. It repeats the name, so a renamed copy does not count.
func marker(dir string) string { return filepath.Join(dir, "."+filepath.Base(dir)) }

// newDirectory also removes the directories of demos that were killed.
func newDirectory(parent string) (*directory, error) {
	removeAbandoned(parent)
	path, err := os.MkdirTemp(parent, directoryPrefix)
	if err != nil {
		return nil, err
	}
	d, err := lockDirectory(path)
	if err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	// The marker follows the lock, or another demo could take this one for dead.
	if err := os.WriteFile(marker(path), nil, 0o600); err != nil {
		return nil, errors.Join(err, d.remove())
	}
	return d, nil
}

func lockDirectory(path string) (*directory, error) {
	lock, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return &directory{path: path, lock: lock}, nil
}

// removeAbandoned ignores errors: what cannot be removed does not hinder a new demo.
func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, entry := range entries {
		path := filepath.Join(parent, entry.Name())
		if !strings.HasPrefix(entry.Name(), directoryPrefix) || !isOurs(path) || !isOurs(marker(path)) {
			continue
		}
		if d, err := lockDirectory(path); err == nil {
			_ = d.remove()
		}
	}
}

func isOurs(path string) bool {
	var stat syscall.Stat_t
	return syscall.Lstat(path, &stat) == nil && int(stat.Uid) == os.Geteuid()
}

// remove deletes the marker last, so that the next demo finishes a removal that was interrupted.
func (d *directory) remove() error {
	defer d.lock.Close()
	names, _ := d.lock.Readdirnames(0) // the last step covers what is not listed
	for _, name := range names {
		path := filepath.Join(d.path, name)
		if path == marker(d.path) {
			continue
		}
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return os.RemoveAll(d.path)
}
