// Package partfile reads the file in which libtorrent, and so qBittorrent, keeps the bytes of unselected files that come with
// selected pieces.
//
// It has the number of pieces and their size, then for each piece its slot or all ones, each as 32 bits, big-endian; this is
// filled up to a multiple of 1 KiB. The slots follow, one piece each. A slot holds only the bytes of unselected files.
package partfile

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"path"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

// File is an open partfile.
type File struct {
	verify.File
	slots      map[int]int64 // by piece: where its slot begins
	pieceBytes int64
}

// Names are those that the partfile of a torrent may have in its save directory. libtorrent 2 names a hybrid by its v2 hash.
func Names(m *torrent.Metainfo) (names []string) {
	if m.HasV2 {
		names = append(names, "."+m.V2Hex()[:40]+".parts")
	}
	if m.HasV1 {
		names = append(names, "."+m.V1Hex()+".parts")
	}
	return names
}

// Open opens the partfile in a save directory; it is nil if there is none. One that does not fit the torrent holds no pieces.
func Open(root *beneath.Root, dir string, m *torrent.Metainfo) (*File, error) {
	return OpenWith(func(name string) (verify.File, error) { return root.Open(name) }, dir, m)
}

// OpenWith is Open with the caller's way to open a file.
func OpenWith(open func(name string) (verify.File, error), dir string, m *torrent.Metainfo) (*File, error) {
	for _, name := range Names(m) {
		f, err := open(path.Join(dir, name))
		if beneath.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		p := &File{File: f, slots: map[int]int64{}, pieceBytes: m.PieceBytes}
		if err := p.readHeader(m.Pieces); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		return p, nil
	}
	return nil, nil
}

func (f *File) readHeader(pieces int) error {
	header := make([]byte, 8+4*pieces)
	if n, err := f.ReadAt(header, 0); n < len(header) {
		if err == io.EOF {
			return nil
		}
		return err
	}
	if int64(binary.BigEndian.Uint32(header)) != int64(pieces) || int64(binary.BigEndian.Uint32(header[4:])) != f.pieceBytes {
		return nil
	}
	first := int64(len(header)+1023) &^ 1023
	for piece := range pieces {
		if slot := int64(binary.BigEndian.Uint32(header[8+4*piece:])); slot < int64(pieces) {
			f.slots[piece] = first + slot*f.pieceBytes
		}
	}
	return nil
}

// Stored counts the pieces that it has a slot for.
func (f *File) Stored() int { return len(f.slots) }

// Piece reads the slot of a piece, by offsets in the piece. It fails with fs.ErrNotExist if there is none.
func (f *File) Piece(piece int) (*io.SectionReader, error) {
	at, ok := f.slots[piece]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return io.NewSectionReader(f.File, at, f.pieceBytes), nil
}
