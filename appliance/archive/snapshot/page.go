package snapshot

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"strings"
)

// A tree is one page of entries, or an index of several. An edit in a large directory then stores one small page and the index.
const (
	entriesPage = 'E'
	indexPage   = 'I'

	// A page ends after a name whose checksum is a multiple of pageSpacing, so an insertion does not move the ends of later pages.
	minPageEntries = 128
	pageSpacing    = 256
	fullPageBytes  = 1 << 20
	// MaxPageBytes bounds what an Origin may send as one page. An index of that size lists about 200 million entries.
	MaxPageBytes = 16 << 20

	suspectBit = 0x80
)

var errMalformed = errors.New("the page is malformed")

func endsPage(name string, entries, bytes int) bool {
	return bytes >= fullPageBytes || entries >= minPageEntries && crc32.ChecksumIEEE([]byte(name))%pageSpacing == 0
}

func appendText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func appendAttrs(b []byte, a Attrs) []byte {
	for _, n := range [...]uint64{uint64(a.Mode), uint64(a.UID), uint64(a.GID), uint64(a.MtimeSec), uint64(a.MtimeNsec)} {
		b = binary.AppendUvarint(b, n)
	}
	return appendText(b, string(a.Xattrs))
}

func appendEntry(b []byte, e *Entry) []byte {
	kind := byte(e.Kind)
	if e.suspect {
		kind |= suspectBit
	}
	b = appendAttrs(appendText(append(b, kind), e.Name), e.Attrs)
	if e.Kind == Symlink {
		return appendText(b, e.Target)
	}
	b = append(b, e.Hash[:]...)
	if e.Kind == File {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(e.Size)), e.LinkGroup)
	}
	return b
}

// decoder reads the body of a page. Its strings share the page's memory.
type decoder struct {
	rest   string
	failed bool
}

func (d *decoder) take(n uint64) (text string) {
	if n > uint64(len(d.rest)) {
		d.failed = true
		return ""
	}
	text, d.rest = d.rest[:n], d.rest[n:]
	return text
}

func (d *decoder) number(limit uint64) uint64 {
	n, size := binary.Uvarint([]byte(d.rest[:min(len(d.rest), binary.MaxVarintLen64)])) // the compiler makes no copy of it
	if size <= 0 || n > limit {
		d.failed = true
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) small() uint32 { return uint32(d.number(math.MaxUint32)) }
func (d *decoder) text() string  { return d.take(d.number(MaxPageBytes)) }

func (d *decoder) hash() (h Hash) {
	copy(h[:], d.take(uint64(len(h))))
	return h
}

func (d *decoder) entry(e *Entry) error {
	kind := d.take(1)[0]
	*e = Entry{Kind: Kind(kind &^ suspectBit), suspect: kind&suspectBit != 0, Name: d.text(),
		Attrs: Attrs{Mode: d.small(), UID: d.small(), GID: d.small(), MtimeSec: int64(d.number(math.MaxUint64)), MtimeNsec: d.small(),
			Xattrs: Xattrs(d.text())}}
	switch e.Kind {
	case Symlink:
		e.Target = d.text()
	case Directory:
		e.Hash = d.hash()
	case File:
		e.Hash, e.Size, e.LinkGroup = d.hash(), int64(d.number(math.MaxInt64)), d.number(math.MaxUint64)
	default:
		d.failed = true
	}
	if d.failed {
		return errMalformed
	}
	return nil
}

// listedPages returns the pages of an index, and nil for a page of entries.
func listedPages(page string) (pages []Hash, err error) {
	body, isIndex := strings.CutPrefix(page, string(indexPage))
	for d := (decoder{rest: body}); isIndex && d.rest != ""; {
		if pages = append(pages, d.hash()); d.failed {
			return nil, errMalformed
		}
	}
	return pages, nil
}
