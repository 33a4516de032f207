//go:build !linux

package daemonhost

// sameMount is false where the kernel does not tell.
func sameMount(_, _ string) bool { return false }
