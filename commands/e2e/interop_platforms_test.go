//go:build interop

package e2e

import "testing"

func TestInteropContainerPlatforms(t *testing.T) {
	t.Parallel()
	needThrowaway(t)
	given := t.TempDir()
	onHost(t, "cp", buildBinary(t), "testdata/interop/platforms.sh", "../../docs/containers.md", given)
	// Through a file: what a failure leaves running would keep a pipe open.
	newThrowaway(t, given).sh("sh /mnt/platforms.sh >/run/out 2>&1 || { cat /run/out; exit 1; }")
}
