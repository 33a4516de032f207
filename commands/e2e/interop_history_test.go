//go:build interop

package e2e

import (
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest/usercache"
)

// releasedBinary is the binary of a release, built once into the user's cache. It needs git's whole history.
func releasedBinary(t *testing.T, commit string) string {
	t.Helper()
	dir, err := usercache.Dir("binary-"+commit, func(dir string) error {
		source := t.TempDir()
		onHost(t, "git", "-C", "../..", "archive", "--output", source+"/source.tar", commit)
		onHost(t, "tar", "-C", source, "-xf", source+"/source.tar")
		onHost(t, "env", "CGO_ENABLED=0", "go", "build", "-C", source, "-trimpath", "-ldflags", "-s -w -X main.version="+commit,
			"-o", dir+"/signalbox", ".")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "signalbox")
}
