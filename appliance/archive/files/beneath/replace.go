package beneath

import "golang.org/x/sys/unix"

// Replace moves a file to another name in one step, and removes what had that name. It must only replace what this product made
// itself. Neither directory is flushed.
func (r *Root) Replace(old, name string) error { return r.pair(OpRename, old, r, name, unix.Renameat) }
