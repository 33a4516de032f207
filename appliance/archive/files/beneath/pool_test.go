//go:build linux

package beneath_test

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

func TestAPoolIsLocalIfAllItsBranchesAre(t *testing.T) {
	check := func(what, dir string, want bool) {
		t.Helper()
		root := testkit.Must(beneath.Open(dir, beneath.Options{}))
		defer root.Close()
		if got := root.Remote(); got != want {
			t.Errorf("%s: remote is %v", what, got)
		}
	}
	pool, share := t.TempDir(), t.TempDir()
	disks := beneathtest.MountFUSE(t, pool, beneathtest.Mergerfs)
	media, inner := filepath.Join(pool, "media"), filepath.Join(pool, "share")
	testkit.NoError(t, os.Mkdir(media, 0o755), os.Mkdir(inner, 0o755))
	beneathtest.MountFUSE(t, share, beneathtest.Bindfs)
	beneathtest.MountFUSE(t, inner, beneathtest.Bindfs)
	check("a disk", disks[0], false)
	check("a pool of disks", media, false)
	check("another FUSE mount", share, true)
	check("another FUSE mount inside the pool", inner, true)
	testkit.NoError(t, unix.Setxattr(filepath.Join(pool, ".mergerfs"), "user.mergerfs.srcmounts", []byte("+>"+share), 0))
	check("a pool with such a branch", media, true)
}
