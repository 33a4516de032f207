package beneath

import (
	"io"
	"unsafe"

	"golang.org/x/sys/unix"
)

// block is what offsets, lengths and addresses of direct reads are multiples of.
const block = 4096

// Uncached reads what the medium holds of a file, and not what the kernel remembers of it. It belongs to one goroutine.
type Uncached struct {
	*File
	direct bool
}

// OpenUncached is Open for reads that pass the page cache by. Where the file system has no direct reads, the cached pages
// are dropped before each read, which misses those that another process has mapped.
func (r *Root) OpenUncached(name string) (*Uncached, error) {
	f, err := r.Open(name)
	if err != nil {
		return nil, err
	}
	u := &Uncached{File: f}
	if _, err := unix.FcntlInt(uintptr(f.fd), unix.F_SETFL, oDirect); err == nil {
		u.direct = true
	} else {
		u.buffered()
	}
	return u, nil
}

func (u *Uncached) buffered() {
	u.direct = false
	_, _ = unix.FcntlInt(uintptr(u.fd), unix.F_SETFL, 0)
	prepareToDropPages(u.fd)
}

// UncachedBuffer makes room for reads of up to n bytes.
func UncachedBuffer(n int) []byte {
	b := make([]byte, n+3*block)
	return b[-uintptr(unsafe.Pointer(&b[0]))%block:]
}

// Read returns the n bytes at off, which lie in buf; io.EOF if the file ends before them. buf is of UncachedBuffer.
func (u *Uncached) Read(buf []byte, off int64, n int) ([]byte, error) {
	if err := u.root.before(OpRead, u.name); err != nil {
		return nil, u.wrap(OpRead, err)
	}
	skip := int(off % block)
	from, buf := off-int64(skip), buf[:(skip+n+block-1)/block*block]
	for have := 0; have < skip+n; {
		if !u.direct {
			dropPages(u.fd, from, int64(len(buf)))
		}
		got, err := retry(func() (int, error) { return unix.Pread(u.fd, buf[have:], from+int64(have)) })
		switch {
		case err == unix.EINVAL && u.direct:
			u.buffered()
		case err != nil:
			return nil, u.wrap(OpRead, err)
		case got == 0:
			return nil, io.EOF
		default:
			have += got
		}
	}
	if !u.direct {
		dropPages(u.fd, from, int64(len(buf))) // nobody else is waiting for these pages
	}
	return buf[skip : skip+n], nil
}
