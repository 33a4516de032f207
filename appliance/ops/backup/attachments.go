package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/ops/installed"
)

// HasAttachments reports whether the backup at path was made with its attachments, which a plain copy of the database is not.
func HasAttachments(path string) bool {
	return exists(beside(path, suffixAttachments)) || exists(beside(path, suffixChecksums)) || exists(beside(path, suffixMark))
}

// AttachmentDir is where the backup at path has its attachments.
func AttachmentDir(path string) string { return beside(path, suffixAttachments) }

// EachAttachment calls fn with the name below AttachmentDir of every attachment. It fails if the backup is removed meanwhile.
func (f File) EachAttachment(ctx context.Context, fn func(name string, size int64) error) error {
	var failure error
	err := eachAttachment(ctx, AttachmentDir(f.Path), func(name string, st *unix.Stat_t) {
		if failure == nil {
			failure = fn(name, st.Size)
		}
	})
	_, removed := os.Stat(f.Path) // Remove begins with this file
	return cmp.Or(failure, err, removed)
}

// CopyAttachments copies those of the named attachments that the backup has intact into the directory media.
func (f File) CopyAttachments(ctx context.Context, names []string, media string) error {
	c := carry{from: AttachmentDir(f.Path), to: media, link: func(_, _ string) error { return errors.ErrUnsupported }}
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		if CheckAttachment(filepath.Join(c.from, name)) != nil {
			continue
		}
		if err := os.MkdirAll(filepath.Join(media, filepath.Dir(name)), 0o700); err != nil {
			return err
		}
		if _, err := c.file(name); err != nil {
			return err
		}
	}
	return nil
}

// RestoreAttachments gives the directory media the attachments of the backup at path that it lacks or has damaged, and
// returns how many those were. It removes nothing and may be repeated.
func RestoreAttachments(ctx context.Context, path, media string) (int, error) {
	c := carry{from: beside(path, suffixAttachments), to: media, mend: true, link: os.Link}
	var owner unix.Stat_t
	if os.Geteuid() == 0 && unix.Stat(filepath.Dir(media), &owner) == nil && owner.Uid != 0 {
		c.owner, c.link = &owner, linkFilesOf(owner.Uid)
	}
	return c.run(ctx)
}

// linkFilesOf links only what the user owns already. A backup shares its attachments with its server, which would lose them
// if one of the links were given away.
func linkFilesOf(uid uint32) func(from, to string) error {
	return func(from, to string) error {
		var st unix.Stat_t
		if unix.Lstat(from, &st) != nil || st.Uid != uid {
			return fs.ErrPermission
		}
		return os.Link(from, to)
	}
}

// IntactAttachment returns the path of an attachment in the newest backup that has it intact; "" if none does.
func (d Directory) IntactAttachment(name string) string {
	files, _ := d.List() // what cannot be listed is no help
	for _, f := range files {
		path := filepath.Join(AttachmentDir(f.Path), name)
		if CheckAttachment(path) == nil {
			return path
		}
	}
	return ""
}

// takeAttachments gives the staged backup the server's attachments.
func (d Directory) takeAttachments(ctx context.Context, staged, earlier string) error {
	_, err := carry{from: d.Media, to: beside(staged, suffixAttachments), earlier: earlier, doubt: d.doubt, link: d.linker()}.run(ctx)
	return err
}

// earlierAttachments is where the newest backup has its own; "" without one.
func (d Directory) earlierAttachments() string {
	newest, err := d.Find(d.Path())
	if err != nil {
		return ""
	}
	return beside(newest.Path, suffixAttachments)
}

func (d Directory) linker() func(from, to string) error {
	if d.link != nil {
		return d.link
	}
	return os.Link
}

// carry brings attachments from one directory to another. An attachment is named by its content (ab/cdef…) and never
// changes, so a hard link is as good as a copy.
type carry struct {
	from, to string
	earlier  string // has many of them, and is on the disk of to if from is not; may be ""
	doubt    bool   // take from earlier only what is whole
	mend     bool   // replace damaged files in to
	link     func(from, to string) error
	owner    *unix.Stat_t // who gets what root brings, because the server could not read it otherwise; may be nil
}

func (c carry) give(name string) {
	if c.owner != nil {
		_ = os.Lchown(filepath.Join(c.to, name), int(c.owner.Uid), int(c.owner.Gid)) // a file system without owners
	}
}

func (c carry) run(ctx context.Context) (total int, err error) {
	shards, err := hexNames(c.from, 2)
	if err != nil {
		return 0, err
	}
	for _, shard := range shards {
		n, err := c.shard(ctx, shard)
		if total += n; err != nil {
			return total, err
		}
	}
	if total == 0 {
		return 0, nil
	}
	return total, errors.Join(fsync.Path(c.to), fsync.Path(filepath.Dir(c.to)))
}

func (c carry) shard(ctx context.Context, shard string) (n int, err error) {
	names, err := hexNames(filepath.Join(c.from, shard), 2*sha256.Size-2)
	if err != nil || len(names) == 0 {
		return 0, err
	}
	if err := os.MkdirAll(filepath.Join(c.to, shard), 0o700); err != nil {
		return 0, err
	}
	c.give(".")
	c.give(shard)
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return n, err
		}
		carried, err := c.file(filepath.Join(shard, name))
		if err != nil {
			return n, fmt.Errorf("attachment: %w", err)
		}
		if carried {
			c.give(filepath.Join(shard, name))
			n++
		}
	}
	if n == 0 {
		return 0, nil
	}
	return n, fsync.Path(filepath.Join(c.to, shard))
}

func (c carry) file(name string) (carried bool, err error) {
	from, to := filepath.Join(c.from, name), filepath.Join(c.to, name)
	switch {
	case !exists(to):
		if c.link(from, to) == nil || c.linkEarlier(name, to) {
			return true, nil
		}
	case !c.mend || installed.SameFile(from, to) || CheckAttachment(to) == nil || CheckAttachment(from) != nil:
		return false, nil
	}
	in, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) { // the server has deleted it meanwhile
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer func() { _ = in.Close() }()
	return true, writeFile(to, in)
}

func (c carry) linkEarlier(name, to string) bool {
	from := filepath.Join(c.earlier, name)
	return c.earlier != "" && (!c.doubt || CheckAttachment(from) == nil) && c.link(from, to) == nil
}

// hexNames lists the entries of a directory that are named by so many hex digits; a missing directory has none, nor has "".
func hexNames(dir string, digits int) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if name := e.Name(); len(name) == digits && strings.Trim(name, "0123456789abcdef") == "" {
			names = append(names, name)
		}
	}
	return names, err
}

// CheckAttachment reads an attachment and compares it with its name. A missing one is fs.ErrNotExist.
func CheckAttachment(path string) error {
	digest, err := digestOf(context.Background(), path)
	if err != nil {
		return err
	}
	shard, name := filepath.Base(filepath.Dir(path)), filepath.Base(path)
	if digest != shard+name {
		return fmt.Errorf("the attachment %s/%s is damaged", shard, name)
	}
	return nil
}
