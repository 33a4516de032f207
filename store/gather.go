package store

import (
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// gatherBytes is the most that goes to the log in one write: 31 pages with their headers. SQLite's own write takes less
// than 128 KiB.
const gatherBytes = 31 * (24 + 4096)

// gatherer joins the writes of a COMMIT. SQLite gives the log each page in two system calls, and the file system's work for
// those is a third of a small commit's processor time.
//
// It stands in for the methods of the log's file (https://sqlite.org/c3ref/io_methods.html) during the COMMIT and no longer:
// that ends with a sync before anybody is told of its pages, whereas bytes held back from a transaction that is rolled
// back could land on somebody else's.
type gatherer struct {
	*direct
	held uintptr // a gathered, in C's memory
}

// gathered begins with the methods, so that they find it from the file.
type gathered struct {
	methods sqlite3.Tsqlite3_io_methods
	plain   uintptr // the file's own methods
	file    uintptr
	at      int64 // where in the file bytes belongs
	n       int32
	bytes   [gatherBytes]byte
}

func newGatherer(d *direct) (gatherer, error) {
	held := libc.Xmalloc(d.tls, libc.Tsize_t(unsafe.Sizeof(gathered{})))
	if held == 0 {
		return gatherer{}, mapError(d.failure(sqlite3.SQLITE_NOMEM))
	}
	return gatherer{d, held}, nil
}

func (g gatherer) close() { libc.Xfree(g.tls, g.held) }

// commit runs COMMIT on the connection that g was made for.
func (g gatherer) commit(c *conn) error {
	h := cast[*gathered](g.held)
	h.file, h.n = 0, 0 // what a failed COMMIT left is never written
	sqlite3.Xsqlite3_file_control(g.tls, g.db, 0, sqlite3.SQLITE_FCNTL_JOURNAL_POINTER, g.held+unsafe.Offsetof(h.file))
	if file := cast[*sqlite3.Tsqlite3_file](h.file); file != nil && file.FpMethods != 0 {
		h.plain, h.methods = file.FpMethods, *cast[*sqlite3.Tsqlite3_io_methods](file.FpMethods)
		m := &h.methods
		m.FxWrite, m.FxSync, m.FxRead = cast[uintptr](gatherWrite), cast[uintptr](gatherSync), cast[uintptr](gatherRead)
		m.FxTruncate, m.FxFileSize = cast[uintptr](gatherTruncate), cast[uintptr](gatherFileSize)
		file.FpMethods = g.held
		defer func() { file.FpMethods = h.plain }()
	}
	_, err := c.exec(sqlCommit)
	return err
}

// transfer is the type of xRead and xWrite.
type transfer = func(tls *libc.TLS, file, bytes uintptr, n int32, at int64) int32

func gatheredOf(file uintptr) (*gathered, *sqlite3.Tsqlite3_io_methods) {
	h := cast[*gathered](cast[*sqlite3.Tsqlite3_file](file).FpMethods)
	return h, cast[*sqlite3.Tsqlite3_io_methods](h.plain)
}

// flush writes what is held, and returns the file's own methods.
func flush(tls *libc.TLS, file uintptr) (plain *sqlite3.Tsqlite3_io_methods, rc int32) {
	h, plain := gatheredOf(file)
	if n := h.n; n > 0 {
		h.n = 0
		rc = cast[transfer](plain.FxWrite)(tls, file, cast[uintptr](&h.bytes), n, h.at)
	}
	return plain, rc
}

func gatherWrite(tls *libc.TLS, file, bytes uintptr, n int32, at int64) int32 {
	h, _ := gatheredOf(file)
	if at != h.at+int64(h.n) || h.n+n > gatherBytes {
		if _, rc := flush(tls, file); rc != sqlite3.SQLITE_OK {
			return rc
		}
		h.at = at
	}
	h.n += int32(copy(h.bytes[h.n:h.n+n], unsafe.Slice(cast[*byte](bytes), n))) // a page has at most 64 KiB
	return sqlite3.SQLITE_OK
}

func gatherSync(tls *libc.TLS, file uintptr, flags int32) int32 {
	plain, rc := flush(tls, file)
	if rc != sqlite3.SQLITE_OK {
		return rc
	}
	return cast[func(*libc.TLS, uintptr, int32) int32](plain.FxSync)(tls, file, flags)
}

func gatherRead(tls *libc.TLS, file, bytes uintptr, n int32, at int64) int32 {
	plain, rc := flush(tls, file)
	if rc != sqlite3.SQLITE_OK {
		return rc
	}
	return cast[transfer](plain.FxRead)(tls, file, bytes, n, at)
}

func gatherTruncate(tls *libc.TLS, file uintptr, size int64) int32 {
	plain, rc := flush(tls, file)
	if rc != sqlite3.SQLITE_OK {
		return rc
	}
	return cast[func(*libc.TLS, uintptr, int64) int32](plain.FxTruncate)(tls, file, size)
}

func gatherFileSize(tls *libc.TLS, file, size uintptr) int32 {
	plain, rc := flush(tls, file)
	if rc != sqlite3.SQLITE_OK {
		return rc
	}
	return cast[func(*libc.TLS, uintptr, uintptr) int32](plain.FxFileSize)(tls, file, size)
}
