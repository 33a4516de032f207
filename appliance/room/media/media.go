package media

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// Bounds that are used when the options leave them zero.
const (
	DefaultMaxFile  = 20 << 20  // bytes of one file (rooms K)
	DefaultMaxFiles = 16        // files of one upload
	DefaultReserve  = 256 << 20 // bytes left free on the disk
	fileGrace       = time.Hour
	UnusedAge       = 24 * time.Hour // rows that no message names are removed after it
)

// Record is one row: a file in a room.
type Record struct {
	No         int64
	ID         uuid.UUID // the media key
	RoomNo     int64
	Digest     [32]byte // SHA-256
	Size       int64
	Mimetype   string
	Filename   string
	SenderKind room.ActorKind
	SenderNo   int64
	CreatedAt  time.Time
}

// Attachment is the record as it goes into a message (rooms D.6).
func (r Record) Attachment() room.Attachment {
	return room.Attachment{Filename: r.Filename, Mimetype: r.Mimetype, Size: r.Size, Media: r.ID.String(),
		Type: messageType(r.Mimetype)}
}

// Options bound what is kept.
type Options struct {
	Dir      string // where the files are; made when missing
	MaxFile  int64  // bytes of one file; 0: DefaultMaxFile
	MaxFiles int    // files of one upload; 0: DefaultMaxFiles
	MaxTotal int64  // bytes of all files; 0: no cap
	Reserve  int64  // bytes that must stay free on the disk; 0: DefaultReserve, negative: not looked at
	Clock    clock.Clock
	Free     func(dir string) (int64, error) // free bytes of the disk; nil asks the system
}

// Media is the store of files. Safe for concurrent use.
type Media struct {
	st store.Lane
	o  Options

	// placing is held shared from the moment a file has its name until its row is committed, and alone while a file without
	// a row is removed: so no file goes between the two.
	placing sync.RWMutex
	used    atomic.Int64 // bytes in named files, and promised to uploads under way

	checking sync.Mutex
	damaged  map[[32]byte]os.FileInfo // as Damaged last saw them

	sweeping sync.Mutex
	rows     int64 // rows up to here have been looked at by Sweep
	shard    int   // directory that Sweep looks at next
	looked   bool  // Sweep has looked at all rows of this pass
}

// New makes the directory, removes what an interrupted upload left in it, and sums up what is kept.
func New(ctx context.Context, st store.Lane, o Options) (*Media, error) {
	o.MaxFile = cmp.Or(o.MaxFile, DefaultMaxFile)
	o.MaxFiles = cmp.Or(o.MaxFiles, DefaultMaxFiles)
	o.Reserve = cmp.Or(o.Reserve, DefaultReserve)
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Free == nil {
		o.Free = freeBytes
	}
	m := &Media{st: st, o: o}
	if err := os.RemoveAll(m.temp()); err != nil {
		return nil, fmt.Errorf("media: clear the directory of uploads: %w", err)
	}
	if err := os.MkdirAll(m.temp(), 0o700); err != nil {
		return nil, fmt.Errorf("media: make the directory: %w", err)
	}
	return m, m.recount(ctx)
}

// MaxFile is the largest file taken, in bytes.
func (m *Media) MaxFile() int64 { return m.o.MaxFile }

// MaxFiles is how many files one upload may have.
func (m *Media) MaxFiles() int { return m.o.MaxFiles }

// Used is how many bytes the files hold.
func (m *Media) Used() int64 { return m.used.Load() }

// recount sets the sum to what the rows say. No upload may be between its file and its row.
func (m *Media) recount(ctx context.Context) error {
	return m.st.View(ctx, func(tx store.Reader) error {
		n, err := selectBytes(tx)
		if err == nil {
			m.used.Store(n)
		}
		return err
	})
}

func (m *Media) temp() string { return filepath.Join(m.o.Dir, "tmp") }

// path of the file of a digest: a directory by its first byte, so that none grows too large.
func (m *Media) path(digest [32]byte) string { return filepath.Join(m.o.Dir, fileName(digest)) }

func fileName(digest [32]byte) string { return fmt.Sprintf("%x/%x", digest[:1], digest[1:]) }

// EachFile calls fn, until it fails, with the name below the directory of every file that a row needs, each once.
func (m *Media) EachFile(ctx context.Context, fn func(name string) error) error {
	for after := []byte{0}; ; {
		page, err := store.Get(ctx, m.st, func(tx store.Reader) ([][]byte, error) { return selectDigests(tx, after, sweepRows) })
		if err != nil || len(page) == 0 {
			return err
		}
		for _, after = range page {
			if err := errors.Join(ctx.Err(), fn(fileName([32]byte(after)))); err != nil {
				return err
			}
		}
	}
}

// memberRoom returns the number of the room when the actor is in it: NotFound for a room it cannot see, else Forbidden.
func memberRoom(tx store.Reader, by room.Actor, roomID uuid.UUID) (int64, error) {
	no, name, err := selectRoom(tx, roomID)
	if fault.Is(err, fault.NotFound) {
		return 0, room.NotFound(roomID)
	}
	if err != nil {
		return 0, err
	}
	in, err := selectMember(tx, no, by.Kind, by.No)
	if err == nil && !in {
		err = room.RefuseOutsider(tx, by, roomID, fault.New(fault.Forbidden, "you are not a member of room %q", name))
	}
	return no, err
}

// readerRoom is memberRoom for downloads, since a key may post where it may not read.
func readerRoom(tx store.Reader, by room.Actor, roomID uuid.UUID) (int64, error) {
	no, err := memberRoom(tx, by, roomID)
	if err != nil {
		return 0, err
	}
	if closed, err := selectClosed(tx, no, by); err != nil || closed {
		return 0, cmp.Or(err, room.RefuseOutsider(tx, by, roomID, room.ErrClosed))
	}
	return no, nil
}

// Member is the number of the room when the actor is in it; NotFound for a room it cannot see, else Forbidden.
func (m *Media) Member(ctx context.Context, by room.Actor, roomID uuid.UUID) (no int64, err error) {
	return store.Get(ctx, m.st, func(tx store.Reader) (int64, error) { return readerRoom(tx, by, roomID) })
}

// File is an open file with what is known of it. The caller closes it.
type File struct {
	io.ReadSeekCloser
	Record Record

	member   func() error
	unproved int // bytes read since member was last asked
}

// proveEvery is how many bytes of a file are read on one look at the membership.
const proveEvery = 256 << 10

// Read fails soon after the reader has left the room, or the room is gone.
func (f *File) Read(p []byte) (int, error) {
	if f.unproved >= proveEvery {
		if err := f.member(); err != nil {
			return 0, err
		}
		f.unproved = 0
	}
	n, err := f.ReadSeekCloser.Read(p)
	f.unproved += n
	return n, err
}

// Open opens a file of a room the actor is in (rooms H.8). Forbidden for others; NotFound for an unknown room or key, and for a
// key of another room.
func (m *Media) Open(ctx context.Context, by room.Actor, roomID uuid.UUID, key string) (*File, error) {
	var rec Record
	err := m.st.View(ctx, func(tx store.Reader) error {
		no, err := readerRoom(tx, by, roomID)
		if err != nil {
			return err
		}
		rec, err = findRecord(tx, no, key)
		return err
	})
	if err != nil {
		return nil, err
	}
	return m.openRecord(rec, func() error {
		_, err := m.Member(ctx, by, roomID)
		return err
	})
}

// OpenIn opens a file for a caller that has checked the permission itself. allowed repeats that check while the file is read.
func (m *Media) OpenIn(ctx context.Context, roomNo int64, key string, allowed func() error) (*File, error) {
	var rec Record
	if err := m.st.View(ctx, func(tx store.Reader) (err error) {
		rec, err = findRecord(tx, roomNo, key)
		return err
	}); err != nil {
		return nil, err
	}
	return m.openRecord(rec, allowed)
}

// openRecord reads the whole file first, because a response cannot be taken back once it has begun.
func (m *Media) openRecord(rec Record, allowed func() error) (*File, error) {
	f, err := m.openChecked(rec.Digest)
	switch {
	case errors.Is(err, errDamaged):
		return nil, fault.New(fault.NotFound, "media %s: its file is damaged on the server", rec.ID)
	case errors.Is(err, os.ErrNotExist):
		return nil, fault.Wrap(fault.NotFound, err, "media %s: its file is missing on the server", rec.ID)
	case err != nil:
		return nil, fmt.Errorf("media: read: %w", err)
	}
	return &File{ReadSeekCloser: f, Record: rec, member: allowed}, nil
}

func findRecord(tx store.Reader, roomNo int64, key string) (Record, error) {
	missing := fault.New(fault.NotFound, "media: no such file in this room")
	id, err := room.ParseMediaKey(key)
	if err != nil {
		return Record{}, missing
	}
	rec, err := selectRecord(tx, roomNo, id)
	if fault.Is(err, fault.NotFound) {
		err = missing
	}
	return rec, err
}

// Attachments turns media keys that the actor uploaded to the room before into attachments of a message. A key that is not
// its own is refused. stale refuses the files for a new message, because no message named one of them in time, so that it
// may be removed any moment; a repetition of a message that named them then is still served.
func (m *Media) Attachments(ctx context.Context, by room.Actor, roomID uuid.UUID,
	keys []string) (out []room.Attachment, stale, err error) {
	if len(keys) > m.o.MaxFiles {
		return nil, nil, fault.Field("uploadIds", "at most %d files in one message, got %d", m.o.MaxFiles, len(keys))
	}
	out = make([]room.Attachment, 0, len(keys))
	err = m.st.View(ctx, func(tx store.Reader) error {
		no, err := memberRoom(tx, by, roomID)
		if err != nil {
			return err
		}
		for i, key := range keys {
			rec, err := findRecord(tx, no, key)
			switch {
			case fault.Is(err, fault.NotFound), err == nil && (rec.SenderKind != by.Kind || rec.SenderNo != by.No):
				return fault.Field(fmt.Sprintf("uploadIds[%d]", i), "no upload of yours to this room")
			case err != nil:
				return err
			case stale == nil && tx.Now().Sub(rec.CreatedAt) > UnusedAge-fileGrace:
				stale = fault.Field(fmt.Sprintf("uploadIds[%d]", i), "uploaded too long ago, upload it again")
			}
			out = append(out, rec.Attachment())
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	return out, stale, nil
}
