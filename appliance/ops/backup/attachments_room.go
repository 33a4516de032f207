package backup

import (
	"context"
	"crypto/sha256"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// eachAttachment calls fn with the name below dir of every attachment that is there.
func eachAttachment(ctx context.Context, dir string, fn func(name string, st *unix.Stat_t)) error {
	shards, err := hexNames(dir, 2)
	if err != nil {
		return err
	}
	for _, shard := range shards {
		names, err := hexNames(filepath.Join(dir, shard), 2*sha256.Size-2)
		if err != nil {
			return err
		}
		for _, name := range names {
			var st unix.Stat_t
			if name = filepath.Join(shard, name); unix.Stat(filepath.Join(dir, name), &st) == nil {
				fn(name, &st)
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// bytes is how much run would have to copy into the empty directory c.to. Only a try tells whether a link can be made: two
// mounts of one disk allow none, and some file systems have none.
func (c carry) bytes(ctx context.Context) (total int64, err error) {
	tried := map[string]bool{}
	linkable := func(dir, name string) bool {
		if dir == "" || !exists(filepath.Join(dir, name)) {
			return false
		}
		if _, done := tried[dir]; !done {
			probe := filepath.Join(c.to, "link")
			tried[dir] = c.link(filepath.Join(dir, name), probe) == nil && os.Remove(probe) == nil
		}
		return tried[dir]
	}
	err = eachAttachment(ctx, c.from, func(name string, st *unix.Stat_t) {
		if !tried[c.from] && !linkable(c.from, name) && !linkable(c.earlier, name) {
			total += st.Size
		}
	})
	return total, err
}

// weighed returns the backup with the size that its removal frees: the database, and the attachments that nothing else links to.
func weighed(ctx context.Context, f File) File {
	_ = eachAttachment(ctx, beside(f.Path, suffixAttachments), func(_ string, st *unix.Stat_t) { // what cannot be read is not counted
		if st.Nlink == 1 {
			f.Size += st.Size
		}
	})
	return f
}
