// Package capture takes point-in-time copies of files that are being written, without locking them.
//
// Everything is read twice, and each second reading begins after all first ones have ended. If they agree, the files began with those
// bytes at the moment in between, so the capture is what a kill of the writer would have left.
package capture

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
)

// Why there is no capture.
var (
	ErrChanged  = errors.New("it was rewritten during each attempt")
	ErrTooLarge = errors.New("it is too large")
)

// Take replaces the content of dst with a capture of at most limit bytes, and returns its digest. A SQLite database becomes one file
// that has the committed transactions of its WAL.
func Take(ctx context.Context, root *beneath.Root, name string, dst *beneath.File, limit int64) (digest [sha256.Size]byte, err error) {
	src, err := openPrefix(root, name, limit)
	if err != nil {
		return digest, err
	}
	defer src.Close()
	if err := dst.Truncate(0); err != nil {
		return digest, err
	}
	digest, err = src.read(ctx, io.NewOffsetWriter(dst, 0))
	if err != nil {
		return digest, err
	}
	if !hasDatabaseHeader(dst) {
		return digest, src.confirm(ctx, digest)
	}
	if err := checkJournal(root, name+folder.Journal); err != nil {
		return digest, err
	}
	if err := addWAL(ctx, root, name+folder.WAL, dst, limit); err != nil {
		return digest, err
	}
	if err := src.confirm(ctx, digest); err != nil {
		return digest, err
	}
	if now, err := root.Lstat(name); err != nil || !now.Unchanged(src.stat) { // a prefix of a database is of no use
		return digest, ErrChanged
	}
	result, err := dst.Stat()
	if err != nil {
		return digest, err
	}
	return prefix{dst, result}.read(ctx, io.Discard)
}

// prefix is a file up to the size that it had when it was opened.
type prefix struct {
	*beneath.File
	stat beneath.Stat
}

func openPrefix(root *beneath.Root, name string, limit int64) (prefix, error) {
	f, err := root.Open(name)
	if err != nil {
		return prefix{}, err
	}
	stat, err := f.Stat()
	if err == nil && stat.Size > limit {
		err = ErrTooLarge
	}
	if err != nil {
		f.Close()
	}
	return prefix{f, stat}, err
}

func (p prefix) read(ctx context.Context, to io.Writer) (digest [sha256.Size]byte, err error) {
	if err := ctx.Err(); err != nil {
		return digest, err
	}
	sum := sha256.New()
	n, err := io.Copy(io.MultiWriter(sum, to), io.NewSectionReader(p, 0, p.stat.Size))
	if err == nil && n < p.stat.Size {
		err = ErrChanged
	}
	return [sha256.Size]byte(sum.Sum(nil)), err
}

// confirm is the second reading.
func (p prefix) confirm(ctx context.Context, first [sha256.Size]byte) error {
	second, err := p.read(ctx, io.Discard)
	if err == nil && second != first {
		return ErrChanged
	}
	return err
}
