package usercache

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"
)

// BasePython is the distribution's Python if that will do: it is optimised more, and so faster, than one that a version
// manager has compiled.
var BasePython = sync.OnceValues(func() (string, error) {
	const system = "/usr/bin/python3"
	if exec.Command(system, "-c", "import ensurepip, sys; sys.exit(sys.version_info < (3, 11))").Run() == nil {
		return system, nil
	}
	return exec.LookPath("python3")
})

// Python returns the Python of a virtual environment with the content of a requirements file. Its directory is named after
// the requirements and the Python version.
func Python(requirements []byte) (string, error) {
	base, err := BasePython()
	if err != nil {
		return "", fmt.Errorf("install Python 3: %w", err)
	}
	version, err := run(base, "-c", "import sys; print(sys.executable, sys.version)")
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", base, err, version)
	}
	sum := sha256.Sum256(append(requirements, version...))
	dir, err := Dir(hex.EncodeToString(sum[:8]), func(dir string) error {
		if out, err := run(base, "-m", "venv", dir); err != nil {
			return fmt.Errorf("make a virtual environment (Debian: install python3-venv): %w\n%s", err, out)
		}
		file := filepath.Join(dir, "requirements.txt")
		if err := os.WriteFile(file, requirements, 0o600); err != nil {
			return err
		}
		out, err := run(filepath.Join(dir, "bin", "python"), "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--requirement", file)
		if err != nil {
			return fmt.Errorf("pip install: %w\n%s", err, out)
		}
		return nil
	})
	return filepath.Join(dir, "bin", "python"), err
}

func run(program string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	return exec.CommandContext(ctx, program, args...).CombinedOutput()
}
