package capture

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"

	"signalbox/appliance/archive/files/beneath"
)

// The WAL is applied here, and not by SQLite, which would open users' files by path, outside the confinement of a root.

const (
	databaseMagic = "SQLite format 3\x00"
	walMagic      = 0x377f0682 // plus 1 if the checksums are big-endian
	walHeader     = 32
	frameHeader   = 24
)

// IsDatabase reports a file with the header of a SQLite database.
func IsDatabase(root *beneath.Root, name string) bool {
	f, err := root.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	return hasDatabaseHeader(f)
}

func hasDatabaseHeader(f io.ReaderAt) bool {
	var header [len(databaseMagic)]byte
	_, err := f.ReadAt(header[:], 0)
	return err == nil && string(header[:]) == databaseMagic
}

// checkJournal fails while a transaction may be half written. SQLite gives the journal its header before it touches the database.
func checkJournal(root *beneath.Root, name string) error {
	f, err := root.Open(name)
	if beneath.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	var first [1]byte
	if _, err := f.ReadAt(first[:], 0); err != nil && err != io.EOF {
		return err
	}
	if first[0] != 0 {
		return ErrChanged
	}
	return nil
}

// addWAL writes the committed frames of a WAL into the copy of its database, as a checkpoint does.
func addWAL(ctx context.Context, root *beneath.Root, name string, dst *beneath.File, limit int64) error {
	wal, err := openPrefix(root, name, limit)
	if beneath.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer wal.Close()
	first, err := scanWAL(io.NewSectionReader(wal, 0, wal.stat.Size), func([]byte, int64) error { return ctx.Err() })
	if err != nil || first.end == 0 {
		return err
	}
	if first.databaseBytes > limit {
		return ErrTooLarge
	}
	second, err := scanWAL(io.NewSectionReader(wal, 0, first.end), func(page []byte, offset int64) error {
		if offset >= first.databaseBytes {
			return nil
		}
		_, err := dst.WriteAt(page, offset)
		return err
	})
	if err != nil {
		return err
	}
	if second != first {
		return ErrChanged
	}
	return dst.Truncate(first.databaseBytes)
}

// commit is the last transaction of a WAL; zero if it has none.
type commit struct {
	end           int64
	digest        [sha256.Size]byte // of the frames up to end
	databaseBytes int64
}

// scanWAL visits the pages up to the first invalid frame, each with its offset in the database.
func scanWAL(r io.Reader, visit func(page []byte, offset int64) error) (last commit, err error) {
	header := make([]byte, walHeader)
	if _, err := io.ReadFull(r, header); err != nil {
		return last, unlessEOF(err)
	}
	magic, pageSize := field(header, 0), field(header, 8)
	sum := checksum{order: binary.LittleEndian}
	if magic&1 == 1 {
		sum.order = binary.BigEndian
	}
	sum.add(header[:24])
	if magic&^1 != walMagic || pageSize < 512 || pageSize > 65536 || pageSize&(pageSize-1) != 0 || !sum.matches(header[24:]) {
		return last, nil
	}
	frame, digest := make([]byte, frameHeader+pageSize), sha256.New()
	for end := int64(walHeader + len(frame)); ; end += int64(len(frame)) {
		if _, err := io.ReadFull(r, frame); err != nil {
			return last, unlessEOF(err)
		}
		sum.add(frame[:8])
		sum.add(frame[frameHeader:])
		number, pagesAfterCommit := field(frame, 0), field(frame, 4)
		sameSalt := bytes.Equal(frame[8:16], header[16:24])
		if number == 0 || !sameSalt || !sum.matches(frame[16:]) {
			return last, nil
		}
		if err := visit(frame[frameHeader:], (number-1)*pageSize); err != nil {
			return last, err
		}
		digest.Write(frame)
		if pagesAfterCommit > 0 {
			last = commit{end, [sha256.Size]byte(digest.Sum(nil)), pagesAfterCommit * pageSize}
		}
	}
}

func field(b []byte, offset int) int64 { return int64(binary.BigEndian.Uint32(b[offset:])) }

func unlessEOF(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return nil
	}
	return err
}

// checksum runs over a whole WAL.
type checksum struct {
	order binary.ByteOrder
	a, b  uint32
}

func (c *checksum) add(data []byte) {
	for ; len(data) > 0; data = data[8:] {
		c.a += c.order.Uint32(data) + c.b
		c.b += c.order.Uint32(data[4:]) + c.a
	}
}

func (c *checksum) matches(stored []byte) bool {
	return int64(c.a) == field(stored, 0) && int64(c.b) == field(stored, 4)
}
