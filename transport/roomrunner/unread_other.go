//go:build !linux

package roomrunner

// ioctlUnread is FIONREAD of macOS and the BSDs, which asks how many bytes a pipe holds.
const ioctlUnread = 0x4004667f
