package roomrunner

import "golang.org/x/sys/unix"

// ioctlUnread is FIONREAD, which asks how many bytes a pipe holds.
const ioctlUnread = unix.TIOCINQ
