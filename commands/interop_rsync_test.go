//go:build interop

package commands

import (
	"fmt"
	"os/exec"
	"testing"
)

// TestInteropRsync has the real rsync judge the copies of TestContentScripts.
func TestInteropRsync(t *testing.T) {
	t.Parallel()
	runContentScripts(t, func(dir, copied string, except []string) (string, error) {
		args := []string{"-aHnci", "--delete", "--modify-window=-1"} // times to the nanosecond
		for _, name := range except {
			args = append(args, "--exclude", name)
		}
		out, err := exec.Command("rsync", append(args, dir+"/", copied+"/")...).CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("rsync: %w: %s", err, out)
		}
		return string(out), nil
	})
}
