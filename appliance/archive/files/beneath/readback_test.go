//go:build linux

package beneath_test

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

func writeRandom(t *testing.T, file string, size int) []byte {
	content := make([]byte, size)
	testkit.Must(rand.Read(content))
	testkit.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, content, 0o600))
	return content
}

func readBack(r *beneath.Root, name string) (content []byte, warning string, err error) {
	reading := r.ReadBack()
	f, err := reading.Open(name)
	if err != nil {
		return nil, "", err
	}
	defer f.Close()
	content, err = io.ReadAll(io.NewSectionReader(f, 0, 1<<40))
	return content, reading.Warning(), err
}

func TestReadBackAtAnyOffset(t *testing.T) {
	dir := t.TempDir()
	for _, size := range []int{0, 1, 4096, 1<<20 + 5} {
		content := writeRandom(t, filepath.Join(dir, "f"), size)
		f := testkit.Must(beneathtest.Open(t, dir).ReadBack().Open("f"))
		testkit.NoError(t, iotest.TestReader(io.NewSectionReader(f, 0, int64(size)), content), f.Close())
	}
}

func TestReadBackSaysWhatItCannotDo(t *testing.T) {
	disk := beneathtest.NewDisk(t, "ext4", t.TempDir()).Dir
	for want, r := range map[string]*beneath.Root{
		"":                  beneathtest.Open(t, disk),
		"RAM disk":          beneathtest.Open(t, beneathtest.Tmpfs(t, 1<<20)),
		"cannot sync files": beneathtest.Open(t, disk, beneathtest.Always(beneath.OpSync, "", syscall.EINVAL)),
		"a directory":       beneathtest.Open(t, disk, beneathtest.Always(beneath.OpSyncDir, "", syscall.EINVAL)),
	} {
		writeRandom(t, r.Path("f"), 5000)
		if _, got, err := readBack(r, "f"); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("warning %q, %v; want %q", got, err, want)
		}
	}
}

func TestPoolIsReadAndSyncedOnItsDisks(t *testing.T) {
	disk, pool := beneathtest.NewDisk(t, "ext4", t.TempDir()), t.TempDir()
	unmount := disk.MountPool(pool)
	content := writeRandom(t, filepath.Join(pool, "d/f"), 50_000)
	disk.ZeroBlock(content)
	r := testkit.Must(beneath.Open(pool, beneath.Options{}))
	if got, warning, err := readBack(r, "d/f"); err != nil || bytes.Equal(got, content) || !strings.Contains(warning, "FUSE") {
		t.Errorf("from the cache: %t, warning %q, %v", bytes.Equal(got, content), warning, err)
	}
	testkit.NoError(t, r.Unlink("d/f"), r.SyncChanges(t.Context()), r.Close())
	disk.Cut()
	unmount()
	disk.Remount()
	if _, err := os.Stat(filepath.Join(disk.Dir, "d/f")); !os.IsNotExist(err) {
		t.Errorf("the removed file is back: %v", err)
	}
}

func TestChangesSurviveACut(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		for _, killed := range []bool{false, true} {
			disk := beneathtest.NewDisk(t, kind, t.TempDir())
			writeRandom(t, filepath.Join(disk.Dir, "d/f"), 1)
			r := testkit.Must(beneath.Open(disk.Dir, beneath.Options{}))
			testkit.NoError(t, r.SyncChanges(t.Context()), r.Chmod("d/f", 0o444))
			if killed { // the next process finds the change made, and journals it
				testkit.NoError(t, r.Close())
				r = testkit.Must(beneath.Open(disk.Dir, beneath.Options{}))
			}
			testkit.NoError(t, r.SyncChanges(t.Context()), r.Close())
			disk.Cut()
			disk.Remount()
			if mode := testkit.Must(os.Stat(filepath.Join(disk.Dir, "d/f"))).Mode(); mode != 0o444 {
				t.Errorf("%s, killed %t: mode %v", kind, killed, mode)
			}
		}
	}
}

func TestDisconnectedDiskIsNoBadSector(t *testing.T) {
	disk := beneathtest.NewDisk(t, "ext4", t.TempDir())
	r := beneathtest.Open(t, disk.Dir, beneathtest.Always(beneath.OpRead, "bad", syscall.EIO))
	for _, name := range []string{beneath.OwnerFile, "bad", "good"} {
		writeRandom(t, r.Path(name), 100)
	}
	disk.Sync()
	if _, _, err := readBack(r, "bad"); beneath.CodeOf(err) != beneath.ReadError || r.Verify() != nil {
		t.Errorf("a bad sector: %v", err)
	}
	disk.Disconnect()
	if _, _, err := readBack(r, "good"); beneath.CodeOf(err) != beneath.Unavailable || beneath.CodeOf(r.Verify()) != beneath.Unavailable {
		t.Errorf("a disconnected disk: %v; its root: %v", err, r.Verify())
	}
}
