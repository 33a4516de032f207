package daemonhost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/human"
)

// prepareDestination makes sure that owner files can be written there. empty is the user's word that its disk is mounted.
func prepareDestination(destination string, empty bool) error {
	entries, err := os.ReadDir(destination)
	isMissing := errors.Is(err, fs.ErrNotExist)
	switch {
	case isMissing && empty:
		return createDestination(destination)
	case isMissing:
		return fmt.Errorf("there is no directory %s; if its disk is mounted, add --empty", destination)
	case err != nil:
		return err
	case len(entries) == 0 && !empty:
		return fmt.Errorf("%s is empty; if its disk is mounted, add --empty", destination)
	}
	dir, err := beneath.Open(destination, beneath.Options{})
	if err != nil {
		return err
	}
	return dir.Close()
}

// createDestination makes several directories only on a blank disk. Elsewhere the mount point may be among the missing ones.
func createDestination(destination string) error {
	above := filepath.Dir(destination)
	for _, err := os.Stat(above); errors.Is(err, fs.ErrNotExist); _, err = os.Stat(above) {
		above = filepath.Dir(above)
	}
	if above != filepath.Dir(destination) && !isBlankDisk(above) {
		return fmt.Errorf("there is no directory %s; mount its disk, or if that is mounted, run `mkdir -p %s` and repeat the command",
			filepath.Dir(destination), human.ShellWord(destination))
	}
	if err := os.MkdirAll(destination, 0o700); err != nil {
		return err
	}
	for dir := destination; dir != above; dir = filepath.Dir(dir) {
		_ = fsync.Path(filepath.Dir(dir)) // some file systems sync no directories
	}
	return nil
}

// isBlankDisk reports a mount point that has only what formatting leaves.
func isBlankDisk(path string) bool {
	entries, err := os.ReadDir(path)
	isUsed := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" && e.Name() != "System Volume Information" })
	var st syscall.Stat_t
	return err == nil && !isUsed && syscall.Stat(path, &st) == nil && !liesOn(filepath.Dir(path), uint64(st.Dev))
}
