package store

import (
	"sync"
	"syscall"
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

const (
	pageBytes = 4096
	// arenaBytes has room for the caches of a database with its default readers. Only slots that were used are resident.
	arenaBytes = (writerCacheKiB + 4*readerCacheKiB) << 10
)

// arena is where SQLite's cached pages live. A page with its header is a little over 4 KiB, and the driver's allocator rounds
// every size up to a power of two, so a cache would take twice its cache_size. Other sizes, and pages that find the arena
// full, go to that allocator. See https://sqlite.org/c3ref/mem_methods.html.
//
// SQLITE_CONFIG_PAGECACHE is meant for this, but writes to all of its memory at the start.
var arena struct {
	from, to uintptr
	slot     int32
	others   sqlite3.Tsqlite3_mem_methods // the driver's
	methods  sqlite3.Tsqlite3_mem_methods // ours

	mu    sync.Mutex
	fresh uintptr // the first slot that was never used
	freed uintptr // a list of slots, linked by their first word
}

// SQLite takes an allocator only before its first use. If anything fails here it keeps its own, which only costs memory.
func init() {
	tls := libc.NewTLS()
	defer tls.Close()
	configure := func(what int32, arg uintptr) bool {
		args := libc.NewVaList(arg)
		defer libc.Xfree(tls, args)
		return sqlite3.Xsqlite3_config(tls, what, args) == sqlite3.SQLITE_OK
	}
	if !configure(sqlite3.SQLITE_CONFIG_PCACHE_HDRSZ, cast[uintptr](&arena.slot)) ||
		!configure(sqlite3.SQLITE_CONFIG_GETMALLOC, cast[uintptr](&arena.others)) {
		return
	}
	memory, err := syscall.Mmap(-1, 0, arenaBytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
	if err != nil {
		return
	}
	arena.slot += pageBytes
	arena.from = cast[uintptr](unsafe.SliceData(memory))
	arena.fresh, arena.to = arena.from, arena.from+arenaBytes
	arena.methods = arena.others
	arena.methods.FxMalloc, arena.methods.FxFree = cast[uintptr](arenaMalloc), cast[uintptr](arenaFree)
	arena.methods.FxRealloc, arena.methods.FxSize = cast[uintptr](arenaRealloc), cast[uintptr](arenaSize)
	configure(sqlite3.SQLITE_CONFIG_MALLOC, cast[uintptr](&arena.methods))
}

func inArena(p uintptr) bool { return p >= arena.from && p < arena.to }

func arenaMalloc(tls *libc.TLS, n int32) (p uintptr) {
	if n >= pageBytes && n <= arena.slot {
		arena.mu.Lock()
		if p = arena.freed; p != 0 {
			arena.freed = *cast[*uintptr](p)
		} else if arena.to-arena.fresh >= uintptr(arena.slot) {
			p = arena.fresh
			arena.fresh += uintptr(arena.slot)
		}
		arena.mu.Unlock()
	}
	if p == 0 {
		p = cast[func(*libc.TLS, int32) uintptr](arena.others.FxMalloc)(tls, n)
	}
	return p
}

func arenaFree(tls *libc.TLS, p uintptr) {
	if !inArena(p) {
		cast[func(*libc.TLS, uintptr)](arena.others.FxFree)(tls, p)
		return
	}
	arena.mu.Lock()
	*cast[*uintptr](p), arena.freed = arena.freed, p
	arena.mu.Unlock()
}

func arenaSize(tls *libc.TLS, p uintptr) int32 {
	if !inArena(p) {
		return cast[func(*libc.TLS, uintptr) int32](arena.others.FxSize)(tls, p)
	}
	return arena.slot
}

// arenaRealloc is for blocks that only happen to have the size of a page.
func arenaRealloc(tls *libc.TLS, p uintptr, n int32) uintptr {
	if !inArena(p) {
		return cast[func(*libc.TLS, uintptr, int32) uintptr](arena.others.FxRealloc)(tls, p, n)
	}
	moved := arenaMalloc(tls, n)
	if moved != 0 {
		libc.Xmemcpy(tls, moved, p, sqlite3.Tsize_t(min(n, arena.slot)))
		arenaFree(tls, p)
	}
	return moved
}
