package store

import (
	"context"
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/fault"
)

// CompareSchema refuses a file whose schema a start would refuse. schema is the text of schema.sql, so the file must be of
// this program's version.
func (f *File) CompareSchema(ctx context.Context, schema string) error {
	c, err := openConn(ctx, f.path, roleInspect)
	if err != nil {
		return err
	}
	defer func() { _ = c.close() }()
	return compareSchema(ctx, c, schema, zerolog.Nop())
}

// Read gives fn a lane that reads the file and refuses writes. The lane is for fn's goroutine and ends with fn.
func (f *File) Read(ctx context.Context, fn func(Lane) error) error {
	c, err := openConn(ctx, f.path, roleReader)
	if err != nil {
		return err
	}
	defer func() { _ = c.close() }()
	return fn(fileLane{c})
}

// fileLane needs no transaction for a snapshot: nobody writes to a File meanwhile.
type fileLane struct{ c *conn }

func (l fileLane) View(ctx context.Context, fn func(Reader) error) error {
	tx := &reader{c: l.c, ctx: ctx, now: time.Now().UTC()}
	defer tx.end()
	return fn(tx)
}

func (fileLane) Update(_ context.Context, op string, _ func(*Tx) error) error {
	return fmt.Errorf("%s: %w", op, fault.New(fault.Internal, "the file is open for reading only"))
}
