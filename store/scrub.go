package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// The layout of the log is that of https://sqlite.org/fileformat2.html#wal_file_format.
const (
	logHeaderBytes   = 32
	frameHeaderBytes = 24
	logMagic         = 0x377f0682
)

const (
	// emptyAttempts waits about a second for Views.
	emptyAttempts = 20
	// scrubFrames is what one slice of ScrubLog looks at: 1 MiB.
	scrubFrames = 256
)

// emptyLog checkpoints and truncates the write-ahead log, and reports false if a reader was in the way. A failed attempt holds up
// the writer for checkpointBusyTimeout, so it is repeated only for Views, which are short.
func (db *DB) emptyLog(ctx context.Context) (empty bool, err error) {
	for range emptyAttempts {
		var viewing bool
		err = db.maintain(ctx, "empty the log", func(*conn) error {
			viewing = db.readers.inUse()
			err := db.Checkpoint(ctx)
			viewing = viewing || db.readers.inUse()
			empty = err == nil && fileSize(db.check.wal) == 0
			return err
		})
		if empty || err != nil || !viewing {
			break
		}
	}
	return empty, err
}

// LogMark identifies one pass of SQLite through the log file, by the salt that its frames carry. It is zero for an empty log.
type LogMark [8]byte

var errLogHeader = errors.New("the header of the write-ahead log fails its checksum; check the disk")

func readLogHeader(log *os.File) (mark LogMark, pageSize int64, err error) {
	var header [logHeaderBytes]byte
	_, err = log.ReadAt(header[:], 0)
	switch {
	case errors.Is(err, io.EOF):
		return LogMark{}, 0, nil
	case err != nil:
		return LogMark{}, 0, err
	case !validLogHeader(header):
		return LogMark{}, 0, errLogHeader
	}
	return LogMark(header[16:24]), int64(binary.BigEndian.Uint32(header[8:])), nil
}

func validLogHeader(header [logHeaderBytes]byte) bool {
	var order binary.ByteOrder
	switch binary.BigEndian.Uint32(header[:]) {
	case logMagic:
		order = binary.LittleEndian
	case logMagic | 1:
		order = binary.BigEndian
	default:
		return false
	}
	var s0, s1 uint32
	for pair := range slices.Chunk(header[:24], 8) {
		s0 += order.Uint32(pair) + s1
		s1 += order.Uint32(pair[4:]) + s0
	}
	return s0 == binary.BigEndian.Uint32(header[24:]) && s1 == binary.BigEndian.Uint32(header[28:])
}

// MarkLog returns the mark that ScrubLog needs to cover all commits so far.
func (db *DB) MarkLog() (LogMark, error) {
	log, err := os.Open(db.check.wal)
	if err != nil {
		return LogMark{}, err
	}
	defer func() { _ = log.Close() }()
	mark, _, err := readLogHeader(log)
	return mark, err
}

// ScrubLog removes the versions of pages that were outdated at the mark from the database file and the log. It reports false while
// a reader keeps the log from starting over. See "Erasing" in DESIGN.md.
func (db *DB) ScrubLog(ctx context.Context, mark LogMark) (done bool, err error) {
	log, err := os.OpenFile(db.check.wal, os.O_RDWR, 0) // SQLite has no lock on this file that closing it could drop
	if err != nil {
		return false, err
	}
	defer func() { _ = log.Close() }()
	current, _, headerErr := readLogHeader(log) // emptying the log repairs a corrupt header
	empty, err := db.emptyLog(ctx)
	switch {
	case err != nil:
		return false, err
	case empty:
		err = log.Sync() // SQLite does not sync the truncation
	case headerErr != nil || current == mark:
		return false, headerErr
	default:
		err = db.zeroDeadFrames(ctx, log)
	}
	return err == nil, err
}

// zeroDeadFrames holds SQLite's write lock for each slice, so that no process appends to the log, restarts it or truncates it.
func (db *DB) zeroDeadFrames(ctx context.Context, log *os.File) error {
	index, err := openConn(ctx, db.path, roleCheckpoint) // the writer cannot ask for the log's length inside a transaction
	if err != nil {
		return err
	}
	defer func() { _ = index.close() }()
	for first, more := int64(0), true; more; first += scrubFrames {
		var fileErr error
		err := db.maintain(ctx, "scrub the log", func(c *conn) error {
			return c.transact(sqlBegin, func() error {
				live, err := index.liveFrames()
				if err != nil {
					return err
				}
				first = max(first, live)
				more, fileErr = zeroDeadSlice(log, first)
				return nil
			})
		})
		if err := errors.Join(err, fileErr, log.Sync()); err != nil {
			return fmt.Errorf("scrub the log: %w", err)
		}
	}
	return nil
}

// liveFrames is how many frames at the start of the log SQLite may still read. It comes from SQLite's index, not from the log's bytes.
func (c *conn) liveFrames() (int64, error) {
	var busy, frames, copied int64
	err := c.sc.QueryRowContext(background, "PRAGMA wal_checkpoint(NOOP)").Scan(&busy, &frames, &copied)
	if err == nil && (busy != 0 || frames < 0) {
		err = errors.New("the length of the log is not known")
	}
	return frames, err
}

// zeroDeadSlice zeroes the pages in frames of earlier passes, which SQLite never reads again. Their headers and the file's length
// stay, because Litestream tells from those whether it has missed commits.
func zeroDeadSlice(log *os.File, first int64) (more bool, err error) {
	live, pageSize, err := readLogHeader(log)
	if err != nil || pageSize == 0 {
		return false, err
	}
	// If a power cut brought the former header back, SQLite would replay only a part of that pass.
	if err := log.Sync(); err != nil {
		return false, err
	}
	frameSize := frameHeaderBytes + pageSize
	offset := logHeaderBytes + first*frameSize
	frames := make([]byte, scrubFrames*frameSize)
	n, err := log.ReadAt(frames, offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	zeroes := make([]byte, pageSize)
	for frame := range slices.Chunk(frames[:n], int(frameSize)) {
		page := frame[min(frameHeaderBytes, len(frame)):] // journal_size_limit may have cut the last one
		if !bytes.HasPrefix(zeroes, page) && LogMark(frame[8:16]) != live {
			if _, err := log.WriteAt(zeroes[:len(page)], offset+frameHeaderBytes); err != nil {
				return false, err
			}
		}
		offset += frameSize
	}
	return n == len(frames), nil
}
