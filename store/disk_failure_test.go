package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestADiskThatHasGoneIsNotCalledDamage(t *testing.T) {
	for _, gone := range []bool{false, true} {
		var fatal error
		db := openTest(t, func(o *Options) { o.OnFatal = func(err error) { fatal = err } })
		fill(t, db, 100)
		err := errors.Join(db.Checkpoint(t.Context()), os.Truncate(db.path, pageBytes))
		if gone {
			err = errors.Join(err, os.RemoveAll(filepath.Dir(db.path)))
		}
		if err != nil {
			t.Fatal(err)
		}
		err = db.View(t.Context(), func(tx Reader) error {
			_, err := Column[string](tx, "SELECT name FROM items")
			return err
		})
		for _, err := range []error{err, fatal} {
			if err == nil || DiskFailed(err) != gone || strings.Contains(err.Error(), "damaged") == gone {
				t.Errorf("gone: %t, error: %v", gone, err)
			}
		}
	}
}
