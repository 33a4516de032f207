//go:build linux

package beneath_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

func TestWriteFileLeavesTheOldContentOrTheNew(t *testing.T) {
	for _, c := range []struct {
		hook beneath.Hook
		code beneath.Code
		left string
	}{
		{beneathtest.Always(beneath.OpSyncDir, "", syscall.EINVAL), 0, "new"},
		{beneathtest.Fail(beneath.OpWrite, "", 1, syscall.ENOSPC), beneath.NoSpace, "old"},
		{beneathtest.Fail(beneath.OpSync, "", 1, syscall.ENOSPC), beneath.WriteError, "old"},
		{beneathtest.Fail(beneath.OpClose, "*tmp*", 1, syscall.EIO), beneath.WriteError, "old"},
		{beneathtest.Fail(beneath.OpRename, "", 1, syscall.EIO), beneath.WriteError, "old"},
		{beneathtest.Fail(beneath.OpSyncDir, "", 1, syscall.EIO), beneath.WriteError, "new"},
	} {
		dir := t.TempDir()
		must(t, beneathtest.Open(t, dir).WriteFile("name", []byte("old")))
		mustCode(t, c.left, beneathtest.Open(t, dir, c.hook).WriteFile("name", []byte("new")), c.code)
		names, _ := os.ReadDir(dir)
		got, _ := os.ReadFile(filepath.Join(dir, "name"))
		if info, err := os.Stat(filepath.Join(dir, "name")); err != nil || info.Mode() != 0o600 || len(names) != 1 || string(got) != c.left {
			t.Errorf("%v: %q in %v, want %q", c.code, got, names, c.left)
		}
	}
}
