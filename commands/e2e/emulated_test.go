package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
)

// emulate makes path a program that runs a binary for another processor with a user-mode QEMU. The kernel need not know of either.
func emulate(path, binary, qemu string) error {
	emulator, err := exec.LookPath(qemu)
	if err != nil {
		return err
	}
	dir := filepath.Dir(path)
	return errors.Join(
		os.Symlink(emulator, filepath.Join(dir, "qemu")),
		copyProgram(binary, filepath.Join(dir, "program")),
		copyProgram("testdata/emulated.sh", path),
	)
}

// copyProgram leaves the writing to cp: a file that this process has open for writing while another test forks cannot be started.
func copyProgram(from, to string) error {
	cp := exec.Command("cp", from, to)
	cp.Stderr = os.Stderr
	return cp.Run()
}
