package work

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"path"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/verify"
)

// What stays is read from its disk, because that justifies a removal. What is to be removed is read through the cache, which has
// its latest edit.

// open opens a file below the root.
func (l lying) open(name string) (verify.File, error) {
	if l.disk != nil {
		return l.disk.Open(name)
	}
	return l.root.Open(name)
}

// OpenFile implements verify.Opener.
func (l lying) OpenFile(_ context.Context, index int) (verify.File, error) {
	return l.open(l.name(index))
}

// fromDisk has so many files synced and read past the cache.
func (l lying) fromDisk(files int) lying {
	l.root.ExpectSyncs(files)
	l.disk = l.root.ReadBack()
	return l
}

// syncUnread syncs the parts of a tree that have no bytes to read: symbolic links and empty directories.
func syncUnread(ctx context.Context, disk *beneath.ReadBack, tree *backend.Tree) error {
	var dirs []string
	for i := range tree.Files.Len() {
		if tree.Files.Entry(i).GetKind() == pb.FileKind_FILE_KIND_SYMLINK {
			dirs = append(dirs, path.Dir(tree.Files.DiskPath(i)))
		}
	}
	for i := 0; tree.Others != nil && i < tree.Others.Len(); i++ {
		if d := tree.Others.Entry(i); d.GetKind() == pb.FileKind_FILE_KIND_DIRECTORY {
			dirs = append(dirs, path.Join(tree.Location.Dir, d.GetPath()))
		}
	}
	for _, dir := range dirs {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := disk.SyncDirs(dir); err != nil && !beneath.IsNotFound(err) {
			return err
		}
	}
	return nil
}

// digestOnDisk is digest for a file that is about to be the only one with its bytes.
func (c *checker) digestOnDisk(ctx context.Context, r *beneath.Root, name string, st beneath.Stat) (string, error) {
	if !st.Mode.IsRegular() {
		return c.digest(ctx, r, name, st)
	}
	f, err := r.ReadBack().Open(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	const chunk = 1 << 20
	sum := sha256.New()
	for off := int64(0); off < st.Size && ctx.Err() == nil; off += chunk {
		n, err := io.Copy(sum, io.NewSectionReader(f, off, chunk))
		if err == nil {
			err = c.w.o.Read.Wait(ctx, int(n))
		}
		if err != nil {
			return "", err
		}
	}
	if err := stillAs(r, name, st); err != nil {
		return "", err
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), context.Cause(ctx)
}
