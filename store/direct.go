package store

import (
	"database/sql/driver"
	"fmt"
	"reflect"
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"

	"signalbox/appliance/fault"
)

// direct runs the statements of Tx.Exec on the writer's connection through SQLite's own interface. database/sql and the driver
// copy each argument twice and allocate for each text, which is a tenth of the writer's time under ingest.
type direct struct {
	tls    *libc.TLS
	db     uintptr // the connection's sqlite3*
	stmts  map[string]uintptr
	values []any // of the statement at work
}

// directError is a result code of SQLite with its text, like the driver's Error.
type directError struct {
	code int
	text string
}

func (e *directError) Error() string { return fmt.Sprintf("%s (%d)", e.text, e.code) }

// newDirect must be closed before c is.
func newDirect(c *conn) (*direct, error) {
	var handle reflect.Value
	err := c.sc.Raw(func(dc any) error {
		handle = reflect.Indirect(reflect.ValueOf(dc)).FieldByName("db") // the driver has no method that tells it
		if handle.Kind() != reflect.Uintptr {
			return fault.New(fault.Internal, "the driver's connection %T has no handle", dc)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &direct{tls: libc.NewTLS(), db: uintptr(handle.Uint()), stmts: map[string]uintptr{}}, nil
}

func (d *direct) close() {
	for _, s := range d.stmts {
		sqlite3.Xsqlite3_finalize(d.tls, s)
	}
	d.tls.Close()
}

func (d *direct) failure(code int32) error {
	text := libc.GoString(sqlite3.Xsqlite3_errstr(d.tls, code))
	if sqlite3.Xsqlite3_extended_errcode(d.tls, d.db) == code {
		text += ": " + libc.GoString(sqlite3.Xsqlite3_errmsg(d.tls, d.db))
	}
	return &directError{int(code), text}
}

// prepare returns the cached statement for the text; 0 when the text is not exactly one statement.
func (d *direct) prepare(text string) (uintptr, error) {
	if s, ok := d.stmts[text]; ok {
		return s, nil
	}
	source, err := libc.CString(text)
	if err != nil {
		return 0, err
	}
	defer libc.Xfree(d.tls, source)
	type outputs struct{ stmt, tail uintptr }
	const size = int(unsafe.Sizeof(outputs{}))
	at := d.tls.Alloc(size)
	defer d.tls.Free(size)
	out := cast[*outputs](at)
	rc := sqlite3.Xsqlite3_prepare_v3(d.tls, d.db, source, -1, sqlite3.SQLITE_PREPARE_PERSISTENT, at, at+unsafe.Offsetof(out.tail))
	if rc != sqlite3.SQLITE_OK {
		return 0, d.failure(rc)
	}
	if *cast[*byte](out.tail) != 0 {
		sqlite3.Xsqlite3_finalize(d.tls, out.stmt)
		return 0, nil
	}
	for text, s := range d.stmts {
		if len(d.stmts) < maxStatements {
			break
		}
		sqlite3.Xsqlite3_finalize(d.tls, s)
		delete(d.stmts, text)
	}
	d.stmts[text] = out.stmt
	return out.stmt, nil
}

// exec runs a statement to its end. A script goes to the driver, on c.
func (d *direct) exec(c *conn, text string, args []any) (Result, error) {
	s, err := d.prepare(text)
	if err == nil && s == 0 {
		_, err = c.exec(text, args...)
	} else if err == nil {
		err = d.run(s, args)
	}
	if err != nil {
		return Result{}, err
	}
	return Result{rows: sqlite3.Xsqlite3_changes64(d.tls, d.db), id: sqlite3.Xsqlite3_last_insert_rowid(d.tls, d.db)}, nil
}

// run binds every parameter anew, so those of the last run, which point at freed memory, are never read.
func (d *direct) run(s uintptr, args []any) error {
	n := int(sqlite3.Xsqlite3_bind_parameter_count(d.tls, s))
	if len(args) < n {
		return fmt.Errorf("missing argument with index %d", len(args)+1)
	}
	defer func() { clear(d.values) }()
	size, err := d.convert(args[:n])
	if err != nil {
		return err
	}
	memory := libc.Xmalloc(d.tls, libc.Tsize_t(size+1)) // never a null pointer, which would bind an empty text as NULL
	if memory == 0 {
		return d.failure(sqlite3.SQLITE_NOMEM)
	}
	defer libc.Xfree(d.tls, memory)
	if err := d.bind(s, memory, size); err != nil {
		return err
	}
	rc := sqlite3.Xsqlite3_step(d.tls, s)
	for rc == sqlite3.SQLITE_ROW {
		rc = sqlite3.Xsqlite3_step(d.tls, s)
	}
	if rc != sqlite3.SQLITE_DONE {
		err = d.failure(rc)
	}
	sqlite3.Xsqlite3_reset(d.tls, s) // its error is that of the step
	return err
}

// convert makes values of the arguments as database/sql does, and returns the bytes of their texts and blobs.
func (d *direct) convert(args []any) (size int, err error) {
	d.values = d.values[:0]
	for i, a := range args {
		if a, err = driver.DefaultParameterConverter.ConvertValue(a); err != nil {
			return 0, fmt.Errorf("argument %d: %w", i+1, err)
		}
		switch v := a.(type) {
		case string:
			size += len(v)
		case []byte:
			size += len(v)
		}
		d.values = append(d.values, a)
	}
	return size, nil
}

// bind copies the texts and blobs into memory, which SQLite then only points at.
func (d *direct) bind(s, memory uintptr, size int) error {
	mutex := sqlite3.Xsqlite3_db_mutex(d.tls, d.db) // each bind takes it, which costs less when it is held already
	sqlite3.Xsqlite3_mutex_enter(d.tls, mutex)
	defer sqlite3.Xsqlite3_mutex_leave(d.tls, mutex)
	room, used := unsafe.Slice(cast[*byte](memory), size), 0
	for i, value := range d.values {
		no, at, rc := int32(i+1), memory+uintptr(used), int32(0)
		switch v := value.(type) {
		case nil:
			rc = sqlite3.Xsqlite3_bind_null(d.tls, s, no)
		case int64:
			rc = sqlite3.Xsqlite3_bind_int64(d.tls, s, no, v)
		case bool:
			rc = sqlite3.Xsqlite3_bind_int(d.tls, s, no, libc.BoolInt32(v))
		case float64:
			rc = sqlite3.Xsqlite3_bind_double(d.tls, s, no, v)
		case string:
			used += copy(room[used:], v)
			rc = sqlite3.Xsqlite3_bind_text64(d.tls, s, no, at, uint64(len(v)), sqlite3.SQLITE_STATIC, sqlite3.SQLITE_UTF8)
		case []byte:
			if v == nil {
				at = 0 // NULL
			}
			used += copy(room[used:], v)
			rc = sqlite3.Xsqlite3_bind_blob64(d.tls, s, no, at, uint64(len(v)), sqlite3.SQLITE_STATIC)
		default:
			return fmt.Errorf("argument %d: a %T cannot be stored", no, value)
		}
		if rc != sqlite3.SQLITE_OK {
			return d.failure(rc)
		}
	}
	return nil
}
