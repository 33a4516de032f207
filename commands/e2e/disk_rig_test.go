package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/kernel"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// useSmallDisk gives a process that has not started yet a file system of its own: tmpfs, or ext4 in `make soak`. Its log stays outside.
func (p *process) useSmallDisk(size int64) {
	p.t.Helper()
	needs.Root(p.t)
	dir := appliancetest.ShortDir(p.t)
	if os.Getenv("SIGNALBOX_SOAK") == "" {
		beneathtest.MountTmpfs(p.t, dir, fmt.Sprint("mode=0700,size=", size))
	} else {
		image := filepath.Join(p.dir, "disk")
		for _, args := range [][]string{{"mkfs.ext4", "-q", "-m0", "-b4096", image, fmt.Sprint(size / 4096)}, {"mount", "-o", "loop", image, dir}} {
			if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
				p.t.Skipf("needs ext4 on a loop device: %v: %s", err, out)
			}
		}
		p.t.Cleanup(func() { _ = kernel.Detach(dir) })
	}
	testkit.NoError(p.t, os.Symlink(filepath.Join(p.dir, "notify"), filepath.Join(dir, "notify")))
	p.dir = dir
}

// fillDisk plays another program that takes all but some bytes, and returns its file.
func (p *process) fillDisk(leave int64) string {
	p.t.Helper()
	f, err := os.CreateTemp(p.dir, "ballast")
	testkit.NoError(p.t, err)
	defer f.Close()
	var st syscall.Statfs_t
	testkit.NoError(p.t, syscall.Statfs(p.dir, &st))
	// No more than is free now, or it might take what a running server releases.
	for left, block := int64(st.Bavail)*int64(st.Bsize)-leave, make([]byte, 4096); left > 0 && err == nil; left -= 4096 {
		_, err = f.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		testkit.NoError(p.t, err)
	}
	return f.Name()
}
