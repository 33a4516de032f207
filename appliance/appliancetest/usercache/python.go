package usercache

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// Python returns the Python of a virtual environment with the content of a requirements file. Its directory is named after
// the requirements and the Python version.
func Python(requirements []byte) (string, error) {
	const base = "python3"
	version, err := run(base, "-c", "import sys; print(sys.executable, sys.version)")
	if err != nil {
		return "", fmt.Errorf("install Python 3.15 as %s: %w\n%s", base, err, version)
	}
	sum := sha256.Sum256(append(requirements, version...))
	dir, err := Dir(hex.EncodeToString(sum[:8]), func(dir string) error {
		if out, err := run(base, "-m", "venv", dir); err != nil {
			return fmt.Errorf("make a virtual environment: %w\n%s", err, out)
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
