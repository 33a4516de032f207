// Package copyfile brings one file from a place in a root to a place in a root, by rename, hard link, clone or copy, and
// says how and with which digest (archive 7.5, 7.6).
//
// Digests come from an ordinary sequential read of the whole logical length; a copy has the very bytes that were digested.
// Nothing is ever replaced. Every function compares the source before and after and fails with STALE_FINGERPRINT when it
// changed. Failures are *beneath.Error. Memory is bounded by one buffer of Options.Buffer bytes a call.
package copyfile

import (
	"context"
	"fmt"
	"io/fs"
	"strings"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
)

// Options of one file.
type Options struct {
	Buffer int     // bytes read at a time; 0: 1 MiB, less under a low limit
	Limit  *Bucket // limits the bytes read; nil: no limit
	// Progress is told, from the calling goroutine, how many logical bytes of the file are done and how many of them are
	// data. It must not block.
	Progress func(logical, data int64)

	// Check sees the source before anything is done; its error ends the work and is returned.
	Check func(source beneath.Stat) error
	// SkipDigest saves the reading of content that is renamed, linked or cloned. Copies are digested all the same.
	SkipDigest bool

	Mode  fs.FileMode // permission bits of the new file; 0: 0600, and 0100 where the source is executable
	Mtime time.Time   // zero: that of the source
	// Dress may change the attributes of the new file before it is flushed. It is not called for a hard link.
	Dress func() error
	// Dense writes every byte and reserves the blocks first. It is what SparsePolicy DENSE asks for.
	Dense bool
	// SkipFlush leaves the flush of the new file to the caller.
	SkipFlush bool
}

// Result is what was done.
type Result struct {
	Method   pb.MaterializeMethod
	SHA256   [32]byte // zero when Digested is false
	Digested bool
	Source   beneath.Stat // before; the same after, except where it was renamed
	Target   beneath.Stat
	Data     int64  // bytes in data extents of the source
	Extents  uint32 // number of them
}

// Op names the whole work in errors that are no answer of the kernel.
const Op beneath.Op = "copy"

const stale = pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT

func failure(code pb.ErrorCode, name, format string, args ...any) error {
	return &beneath.Error{Code: code, Op: Op, Path: name, Err: fmt.Errorf(format, args...)}
}

// Place brings src's file from to dst under the name to by the first of the methods that the file systems allow: RENAME,
// HARDLINK, REFLINK, COPY_SPARSE or COPY. Only "this cannot be done here" leads to the next method; every other failure
// ends the work. What Place made is removed again on failure, except a file that was renamed already.
// Nothing but the file itself is flushed: flush the directories.
func Place(ctx context.Context, src *beneath.Root, from string, dst *beneath.Root, to string, methods []pb.MaterializeMethod, o Options) (Result, error) {
	var refused []string
	for _, method := range methods {
		r, err := with(src, from, o, func(s *source) error {
			switch s.Method = method; method {
			case pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME:
				return s.rename(ctx, dst, to)
			case pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK:
				return s.link(ctx, dst, to)
			case pb.MaterializeMethod_MATERIALIZE_METHOD_REFLINK:
				return s.create(ctx, dst, to, s.reflink)
			case pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE, pb.MaterializeMethod_MATERIALIZE_METHOD_COPY:
				return s.create(ctx, dst, to, s.copy)
			}
			return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, to, "method %v brings no file to its place", method)
		})
		if !beneath.IsUnsupported(err) {
			return r, err
		}
		refused = append(refused, err.Error())
	}
	return Result{}, failure(beneath.Unsupported, to, "no method of the list can be used here: %s", strings.Join(refused, "; "))
}

// Copy is Place with the method COPY_SPARSE.
func Copy(ctx context.Context, src *beneath.Root, from string, dst *beneath.Root, to string, o Options) (Result, error) {
	return Place(ctx, src, from, dst, to, []pb.MaterializeMethod{pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE}, o)
}

// Digest reads a file once, from its first to its last logical byte, and describes it. Method stays unspecified.
func Digest(ctx context.Context, src *beneath.Root, name string, o Options) (Result, error) {
	return with(src, name, o, func(s *source) error {
		s.Target = s.Source
		if err := s.read(ctx, s.file, nil); err != nil {
			return err
		}
		return s.unchanged()
	})
}

// SparseLost reports whether allocation grew by more than a copy may cost: by more than 1 MiB and by more than 5 % of what
// the source has (archive 7.5). Both are bytes of blocks in use.
func SparseLost(source, target int64) bool { return target-source > max(1<<20, source/20) }
