package copyfile

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
)

// source is the open file that is brought somewhere, with what is known of that so far.
type source struct {
	Result
	o    Options
	root *beneath.Root
	file *beneath.File
}

// with opens and describes a file, and calls do.
func with(root *beneath.Root, name string, o Options, do func(*source) error) (Result, error) {
	f, err := root.Open(name)
	if err != nil {
		return Result{}, err
	}
	defer f.Close()
	s := &source{o: o, root: root, file: f}
	if s.Source, err = f.Stat(); err == nil && o.Check != nil {
		err = o.Check(s.Source)
	}
	if err == nil {
		err = f.Extents(func(_, n int64) error {
			s.Extents++
			s.Data += n
			return nil
		})
	}
	if err == nil {
		err = do(s)
	}
	return s.Result, err
}

// unchanged compares the open file, and what its name leads to now, with the stat taken before.
func (s *source) unchanged() error {
	name, before := s.file.Name(), s.Source
	after, err := s.file.Stat()
	if err != nil {
		return err
	}
	switch named, err := s.root.Lstat(name); {
	case beneath.IsNotFound(err):
		return failure(stale, name, "removed while it was read")
	case err != nil:
		return err
	case named.Dev != before.Dev || named.KernelIno() != before.KernelIno():
		return failure(stale, name, "replaced by another file while it was read")
	case !after.Unchanged(before):
		return failure(stale, name, "changed while it was read: %d bytes of %s before, %d bytes of %s after",
			before.Size, before.Mtime().Format(time.RFC3339Nano), after.Size, after.Mtime().Format(time.RFC3339Nano))
	}
	return nil
}

// read digests the source, or its clone, block by block. each may be nil.
func (s *source) read(ctx context.Context, f *beneath.File, each func(block []byte, offset int64) error) error {
	size, sum := s.Source.Size, sha256.New()
	buf := make([]byte, min(int64(cmp.Or(s.o.Buffer, s.o.Limit.Step())), size))
	for offset := int64(0); offset < size; offset += int64(len(buf)) {
		block := buf[:min(int64(len(buf)), size-offset)]
		if err := cmp.Or(s.o.Limit.Wait(ctx, len(block)), context.Cause(ctx)); err != nil {
			return err
		}
		n, err := f.ReadAt(block, offset)
		if err == io.EOF {
			return failure(stale, f.Name(), "cut off while it was read: %d bytes before, %d now", size, offset+int64(n))
		}
		if err == nil && each != nil {
			err = each(block, offset)
		}
		if err != nil {
			return err
		}
		sum.Write(block)
		s.progress(offset + int64(n))
	}
	s.SHA256, s.Digested = [sha256.Size]byte(sum.Sum(nil)), true
	return nil
}

// progress reports that the file is done up to an offset. Until the end, the bytes of data are an estimate.
func (s *source) progress(offset int64) {
	if s.o.Progress != nil {
		s.o.Progress(offset, min(offset, s.Data))
	}
}

// digest is read for the methods that need not read.
func (s *source) digest(ctx context.Context, f *beneath.File) error {
	if !s.o.SkipDigest {
		return s.read(ctx, f, nil)
	}
	s.progress(s.Source.Size)
	return nil
}

func (s *source) rename(ctx context.Context, dst *beneath.Root, to string) error {
	if !s.root.SameFilesystem(dst) { // known before everything is read
		return failure(beneath.Unsupported, to, "source and target are not on one file system")
	}
	// Where a rename is a link and an unlink, FUSE and NFS would keep an open file under a hidden second name.
	if err := cmp.Or(s.digest(ctx, s.file), s.unchanged(), s.file.Close()); err != nil {
		return err
	}
	if err := s.root.RenameNoReplace(s.file.Name(), dst, to); err != nil {
		return err
	}
	f, err := dst.Open(to)
	if err != nil {
		return err
	}
	defer f.Close()
	if st, err := f.Stat(); err != nil {
		return err
	} else if !st.SameFile(s.Source) && !st.Renamed(s.Source) {
		return failure(stale, to, "another file than the one renamed")
	}
	return s.settle(f)
}

// link shares the inode, so neither mode nor time is touched.
func (s *source) link(ctx context.Context, dst *beneath.Root, to string) (err error) {
	if err := s.root.Link(s.file.Name(), dst, to); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, dst.Unlink(to))
		}
	}()
	if s.Target, err = dst.Lstat(to); err != nil {
		return err
	}
	if now, err := s.file.Stat(); err != nil {
		return err
	} else if !s.Target.Linked(now) {
		return failure(stale, s.file.Name(), "replaced by another file while it was linked")
	}
	if err := s.digest(ctx, s.file); err != nil {
		return err
	}
	return cmp.Or(s.flush(s.file), s.unchanged())
}

// create makes a new file and has it filled. It is removed again on failure.
func (s *source) create(ctx context.Context, dst *beneath.Root, to string, fill func(context.Context, *beneath.File) error) error {
	f, err := dst.Create(to, 0o600)
	if err != nil {
		return err
	}
	if err = fill(ctx, f); err == nil {
		err = s.unchanged()
	}
	if err == nil {
		err = s.settle(f)
	}
	if err = cmp.Or(err, f.Close()); err != nil {
		return errors.Join(err, dst.Unlink(to))
	}
	return nil
}

// reflink digests the clone: what it reads is what will be used, and the source is compared by its stat.
func (s *source) reflink(ctx context.Context, clone *beneath.File) error {
	if err := s.file.Reflink(clone); err != nil {
		return err
	}
	return s.digest(ctx, clone)
}

// copy keeps the holes of a file that has some by leaving out its zeros, so a wrong hole map cannot lose data.
func (s *source) copy(ctx context.Context, to *beneath.File) error {
	dense := s.o.Dense || s.Method == pb.MaterializeMethod_MATERIALIZE_METHOD_COPY
	if dense {
		s.Method = pb.MaterializeMethod_MATERIALIZE_METHOD_COPY
		if err := to.Allocate(s.Source.Size); err != nil && !beneath.IsUnsupported(err) {
			return err
		}
	}
	err := s.read(ctx, s.file, func(block []byte, offset int64) error {
		if !dense && s.Data < s.Source.Size {
			return writeData(to, block, offset)
		}
		_, err := to.WriteAt(block, offset)
		return err
	})
	if err != nil {
		return err
	}
	return to.Truncate(s.Source.Size) // a hole at the end
}

// writeData writes the runs of pages that are not all zeros.
func writeData(to *beneath.File, block []byte, offset int64) error {
	var zeros [4096]byte
	for start, at := 0, 0; start < len(block); at += len(zeros) {
		at = min(at, len(block))
		if page := block[at:min(at+len(zeros), len(block))]; bytes.Equal(page, zeros[:len(page)]) {
			if start < at {
				if _, err := to.WriteAt(block[start:at], offset+int64(start)); err != nil {
					return err
				}
			}
			start = at + len(zeros)
		}
	}
	return nil
}

// settle sets mode and time as far as the file system keeps them, flushes and describes.
func (s *source) settle(f *beneath.File) (err error) {
	if err := f.Chmod(cmp.Or(s.o.Mode, 0o600|s.Source.Mode&0o100)); err != nil && !beneath.CannotKeep(err) {
		return err
	}
	if s.o.Mtime.IsZero() {
		s.o.Mtime = s.Source.Mtime()
	}
	if err := f.SetMtime(s.o.Mtime); err != nil && !beneath.CannotKeep(err) {
		return err
	}
	if s.o.Dress != nil {
		if err := s.o.Dress(); err != nil {
			return err
		}
	}
	if err := s.flush(f); err != nil {
		return err
	}
	s.Target, err = f.Stat()
	return err
}

func (s *source) flush(f *beneath.File) error {
	if s.o.SkipFlush {
		return nil
	}
	return f.Sync()
}
