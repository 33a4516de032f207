//go:build linux

package beneath_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

func TestRemoveAllWaitsForAFileToBeClosed(t *testing.T) {
	for _, format := range beneathtest.Formats {
		t.Run(format.Name, func(t *testing.T) {
			dir := t.TempDir()
			beneathtest.NewUSB(t, format).Plug(dir)
			must(t, os.Mkdir(filepath.Join(dir, "job"), 0o755))
			file, err := os.Create(filepath.Join(dir, "job", "open"))
			must(t, err)
			defer func() { _ = file.Close() }()

			attempts := 0
			root := beneathtest.Open(t, dir, func(op beneath.Op, _ string) error {
				if op != beneath.OpRmdir {
					return nil
				}
				attempts++
				if attempts == 2 {
					return file.Close()
				}
				return nil
			})
			must(t, root.RemoveAll(t.Context(), "job"))
			_, err = root.Lstat("job")
			mustCode(t, "the directory", err, beneath.NotFound)
		})
	}
}

func TestAProbeCountsAlthoughItsDirectoryStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := beneathtest.Open(t, t.TempDir(), func(op beneath.Op, name string) error {
			if op == beneath.OpRmdir && strings.Contains(name, "probe-") {
				return syscall.ENOTEMPTY
			}
			return nil
		})
		measured, err := root.Probe(t.Context())
		must(t, err)
		if measured.Profile.GetMaxNameBytes() == 0 {
			t.Errorf("nothing was measured: %v", measured.Profile)
		}
	})
}
