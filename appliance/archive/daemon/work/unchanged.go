package work

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
)

// keyOf is the state of the file that an entry records.
func keyOf(e daemon.JournalEntry) hashcache.Key {
	return hashcache.Key{Device: e.Device, Inode: e.Inode, Size: int64(e.Size), MtimeNS: e.MtimeNs, CtimeNS: e.CtimeNs}
}

// untouched reports whether nothing has happened to the file since its entry was made. Size and mtime do not show that: some
// programs write in place and set the mtime back.
func untouched(e daemon.JournalEntry, st beneath.Stat) bool { return keyOf(e) == hashcache.KeyOf(st) }

// byInode puts the names of one inode next to each other.
func byInode(files []daemon.JournalEntry) {
	slices.SortStableFunc(files, func(a, b daemon.JournalEntry) int {
		return cmp.Or(cmp.Compare(a.Device, b.Device), cmp.Compare(a.Inode, b.Inode))
	})
}

// checker proves that files still have the bytes of their entries, before they are removed or replaced.
type checker struct {
	w        *Worker
	progress func(logical, data int64) // may be nil
	// last is the file that passed last. Moving or removing one of its names changes the ctime of the others, so those that
	// follow at once pass with it.
	last beneath.Stat
}

// unchanged reports whether the file at name, which st describes, has the bytes of the entry. It reads the file unless it is
// untouched, and fails with BUSY if it is touched meanwhile.
func (c *checker) unchanged(ctx context.Context, r *beneath.Root, name string, e daemon.JournalEntry, st beneath.Stat) (bool, error) {
	if !untouched(e, st) && !(same(e, st) && st.Unchanged(c.last)) {
		if e.SHA256 == "" || uint64(st.Size) != e.Size {
			return false, nil
		}
		if digest, err := c.digest(ctx, r, name, st); err != nil || digest != e.SHA256 {
			return false, err
		}
	}
	c.last = st
	return true, nil
}

// digest reads the file or symbolic link that st describes. Anything else has no digest.
func (c *checker) digest(ctx context.Context, r *beneath.Root, name string, st beneath.Stat) (string, error) {
	var got copyfile.Result
	var err error
	switch {
	case isLink(st):
		var text string
		text, err = r.Readlink(name)
		got.SHA256 = sha256.Sum256([]byte("symlink\x00" + text))
	case st.Mode.IsRegular():
		got, err = copyfile.Digest(ctx, r, name, copyfile.Options{Limit: c.w.o.Read, Progress: c.progress})
	default:
		return "", nil
	}
	if err := stillAs(r, name, st); err != nil {
		return "", err
	}
	return fmt.Sprintf("%x", got.SHA256), err
}

// stillAs fails with BUSY if a file that was just read is no longer as st describes it.
func stillAs(r *beneath.Root, name string, st beneath.Stat) error {
	now, there, err := found(r, name)
	if err == nil && (!there || hashcache.KeyOf(now) != hashcache.KeyOf(st)) {
		return failure(pb.ErrorCode_ERROR_CODE_BUSY, name+" changed while it was read; stop the program that writes to it", "path", name)
	}
	return err
}
