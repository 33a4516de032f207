// Package fsync makes changes to the file system survive a loss of power.
package fsync

import (
	"errors"
	"os"
)

// Path flushes a file's content, or a directory's entries, to disk. Its errors name the path.
func Path(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
