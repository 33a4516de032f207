// Package unwatched gives SQLite an allocator that the race detector does not see. SQLite's own takes a sync.Mutex for each
// block, which under the detector costs many times what the block does. This one keeps freed blocks for the next use, behind
// a lock made of atomics, which are plain instructions where the Makefile leaves this package
// out of the detector. It must use no map: the runtime reports those itself.
package unwatched

import (
	"fmt"
	"math/bits"
	"runtime"
	"sync/atomic"
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

const (
	header  = 8       // bytes before a block; they hold its size
	largest = 1 << 16 // of the blocks that are kept; their sizes are powers of two
)

var (
	held atomic.Int32 // the methods of atomic.Int32 are compiled with the detector
	kept [32]uintptr  // lists of free blocks by the bit length of their size, linked by their first word

	methods = sqlite3.Tsqlite3_mem_methods{
		FxMalloc:   address(malloc),
		FxFree:     address(free),
		FxRealloc:  address(realloc),
		FxSize:     address(func(_ *libc.TLS, p uintptr) int32 { return int32(*word(p - header)) }),
		FxRoundup:  address(func(_ *libc.TLS, n int32) int32 { return (n + 7) &^ 7 }),
		FxInit:     address(func(*libc.TLS, uintptr) int32 { return sqlite3.SQLITE_OK }),
		FxShutdown: address(func(*libc.TLS, uintptr) {}),
	}
)

// Install must come before the first use of SQLite: https://sqlite.org/c3ref/mem_methods.html.
func Install() {
	tls := libc.NewTLS()
	defer tls.Close()
	args := libc.NewVaList(address(&methods))
	defer libc.Xfree(tls, args)
	if code := sqlite3.Xsqlite3_config(tls, sqlite3.SQLITE_CONFIG_MALLOC, args); code != sqlite3.SQLITE_OK {
		panic(fmt.Sprint("SQLite refuses the allocator: code ", code))
	}
}

func malloc(tls *libc.TLS, n int32) (p uintptr) {
	size := uint(max(n, 16))
	if size <= largest {
		size = 1 << bits.Len(size-1)
		list := &kept[bits.Len(size)]
		lock()
		if p = *list; p != 0 {
			*list = *word(p)
		}
		unlock()
		if p != 0 {
			return p
		}
	}
	if p = libc.Xmalloc(tls, sqlite3.Tsize_t(size+header)); p == 0 {
		return 0
	}
	*word(p) = uintptr(size)
	return p + header
}

func free(tls *libc.TLS, p uintptr) {
	size := uint(*word(p - header))
	if size > largest {
		libc.Xfree(tls, p-header)
		return
	}
	list := &kept[bits.Len(size)]
	lock()
	*word(p), *list = *list, p
	unlock()
}

func realloc(tls *libc.TLS, p uintptr, n int32) uintptr {
	size := *word(p - header)
	if uintptr(n) <= size {
		return p
	}
	grown := malloc(tls, n)
	if grown != 0 {
		libc.Xmemcpy(tls, grown, p, sqlite3.Tsize_t(size))
		free(tls, p)
	}
	return grown
}

func lock() {
	for !held.CompareAndSwap(0, 1) {
		runtime.Gosched()
	}
}

func unlock() { held.Store(0) }

func word(p uintptr) *uintptr { return *(**uintptr)(unsafe.Pointer(&p)) }

// address is the uintptr that translated C has for a pointer or a function. None of those here is on Go's heap.
func address[T any](v T) uintptr { return *(*uintptr)(unsafe.Pointer(&v)) }
