package beneath

import (
	"io"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// block is what offsets, lengths and addresses of direct reads are multiples of.
const block = 4096

// Uncached reads what the medium holds of a file, and not what the kernel remembers of it. It belongs to one goroutine.
type Uncached struct {
	*File
	Opened  Stat // the file when it was opened
	reading *ReadBack
	direct  bool
	ahead   bool // the cache has only what was read since the file was opened

	buf      *[]byte // of windows; nil before the first ReadAt
	window   []byte  // what ReadAt has read ahead
	windowAt int64
}

// bypassCache also drops the cached pages, because some file systems accept O_DIRECT and use them all the same: btrfs for compressed
// files, ext4 with data=journal.
func (u *Uncached) bypassCache() {
	u.dropCached()
	u.direct = true
	if _, err := unix.FcntlInt(uintptr(u.fd), unix.F_SETFL, oDirect); err != nil {
		u.buffered()
	}
}

func (u *Uncached) dropCached() {
	dropPages(u.fd, 0, 0)
	_ = u.root.onBranches(u.name, func(fd int) error {
		dropPages(fd, 0, 0)
		return nil
	})
}

// buffered falls back on dropping the cached pages before each read, which misses those that another process has mapped.
func (u *Uncached) buffered() {
	u.direct = false
	u.reading.warn("the file system has no direct reads")
	_, _ = unix.FcntlInt(uintptr(u.fd), unix.F_SETFL, 0)
	stopReadahead(u.fd)
}

// windowBytes is how far ReadAt reads ahead, since the kernel does not for direct reads.
const windowBytes = 1 << 20

var windows = sync.Pool{New: func() any { return new(UncachedBuffer(windowBytes)) }}

// ReadAt implements io.ReaderAt, up to the size that the file had when it was opened.
func (u *Uncached) ReadAt(p []byte, off int64) (n int, err error) {
	for n < len(p) {
		at := off + int64(n)
		if at < u.windowAt || at >= u.windowAt+int64(len(u.window)) {
			if err := u.moveWindow(at); err != nil {
				return n, err
			}
		}
		n += copy(p[n:], u.window[at-u.windowAt:])
	}
	return n, nil
}

func (u *Uncached) moveWindow(to int64) (err error) {
	if to >= u.Opened.Size {
		return io.EOF
	}
	if u.buf == nil {
		u.buf = windows.Get().(*[]byte)
	}
	u.windowAt = to
	u.window, err = u.Read(*u.buf, to, int(min(windowBytes, u.Opened.Size-to)))
	return err
}

// Close closes the file.
func (u *Uncached) Close() error {
	if u.buf != nil {
		windows.Put(u.buf)
		u.buf, u.window = nil, nil
	}
	return u.File.Close()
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
		if !u.direct && !u.ahead {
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
	if !u.direct && !u.ahead {
		dropPages(u.fd, from, int64(len(buf))) // nobody else is waiting for these pages
	}
	return buf[skip : skip+n], nil
}
