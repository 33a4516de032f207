package archivestream

import (
	"crypto/sha256"
	"encoding/binary"
	"io"
	"math"
	"strings"
	"unicode"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/pathrule"
)

// kind is the first byte of a frame (archive 6.5).
type kind byte

const (
	kindHello  kind = iota + 1 // the TLS client names the route
	kindOK                     // answers hello and open
	kindFail                   // offset: the code; body: the message
	kindPing                   // shows that its sender lives
	kindOpen                   // the target names a job directory, or none for the probe file
	kindCredit                 // offset: so many more bytes of data may be sent
	kindGet                    // asks for the named file from offset on
	kindCheck                  // is get with bytes in doubt: their end and their digest stand before the name
	kindKept                   // the bytes in doubt, up to offset, are right
	kindData                   // bytes of the file at offset
	kindEnd                    // the file is whole, and has offset bytes
	kindPage                   // asks an origin for the page with this hash, from offset on
	kindWant                   // asks an origin for a content, from offset on
	kindGo                     // ends a batch of those two
	kindBegin                  // begins the response to one; offset: about so many bytes are data
)

// Bounds of the protocol. With them a peer cannot make a stream take more than about 20 MiB.
const (
	headerBytes = 1 + 4 + 8 + 4
	checkBytes  = 8 + sha256.Size
	maxData     = 256 << 10
	maxText     = 1 << 10
	maxAsked    = 1024 // files asked for and not ended
	maxBegun    = 16   // of these, files that the source has begun
)

// bodyBytes are the least and the most bytes of each kind's body.
var bodyBytes = [...][2]uint32{
	kindHello: {1, maxText}, kindOK: {}, kindFail: {0, maxText}, kindPing: {}, kindOpen: {0, maxText}, kindCredit: {},
	kindGet: {1, maxText}, kindCheck: {checkBytes + 1, maxText}, kindKept: {}, kindData: {1, maxData}, kindEnd: {},
	kindPage: {sha256.Size, sha256.Size}, kindWant: {wantBytes + 1, wantBytes + pathrule.MaxPath}, kindGo: {}, kindBegin: {},
}

// header stands before each body.
type header struct {
	kind   kind
	file   uint32 // the target's number for it; 0 in frames about the stream
	offset int64
	length int // of the body
}

func (h header) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(append(b, byte(h.kind)), h.file)
	b = binary.BigEndian.AppendUint64(b, uint64(h.offset))
	return binary.BigEndian.AppendUint32(b, uint32(h.length))
}

// with appends a whole frame.
func (h header) with(b []byte, body string) []byte {
	h.length = len(body)
	return append(h.append(b), body...)
}

// parseHeader checks all that can be checked without knowing what came before. Offset and length add up without overflow.
func parseHeader(b *[headerBytes]byte) (header, error) {
	k, offset, length := kind(b[0]), binary.BigEndian.Uint64(b[5:]), binary.BigEndian.Uint32(b[13:])
	switch {
	case k < kindHello || k > kindBegin:
		return header{}, violation("a frame of the unknown kind %d", k)
	case length < bodyBytes[k][0] || length > bodyBytes[k][1]:
		return header{}, violation("a frame of kind %d with %d bytes", k, length)
	case offset > math.MaxInt64-maxData:
		return header{}, violation("the offset %d", offset)
	}
	return header{kind: k, file: binary.BigEndian.Uint32(b[1:]), offset: int64(offset), length: int(length)}, nil
}

// frames reads frames. It belongs to one goroutine at a time.
type frames struct {
	r   io.Reader
	buf [headerBytes]byte
}

// next reads the next header that is no ping. The caller reads the body.
func (f *frames) next() (header, error) {
	for {
		if err := f.fill(f.buf[:]); err != nil {
			return header{}, err
		}
		if h, err := parseHeader(&f.buf); err != nil || h.kind != kindPing {
			return h, err
		}
	}
}

func (f *frames) fill(b []byte) error {
	if _, err := io.ReadFull(f.r, b); err != nil {
		return cut(err)
	}
	return nil
}

func (f *frames) body(h header) ([]byte, error) {
	b := make([]byte, h.length)
	return b, f.fill(b)
}

// answer reads the answer to hello or open.
func (f *frames) answer() error {
	h, err := f.next()
	if err != nil || h.kind == kindOK {
		return err
	}
	return f.unexpected(h)
}

// unexpected is the error for a frame that its reader has no use for: the peer's own when it tells of one.
func (f *frames) unexpected(h header) error {
	if h.kind != kindFail {
		return violation("a frame of kind %d out of turn", h.kind)
	}
	text, err := f.body(h)
	if err != nil {
		return err
	}
	// A peer must not choose a code that says something about this machine, such as that its disk has lost data.
	code := pb.ErrorCode_ERROR_CODE_READ_ERROR
	switch told := pb.ErrorCode(min(h.offset, math.MaxInt32)); told {
	case pb.ErrorCode_ERROR_CODE_NOT_FOUND, pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT,
		pb.ErrorCode_ERROR_CODE_BUSY, pb.ErrorCode_ERROR_CODE_UNAVAILABLE, pb.ErrorCode_ERROR_CODE_ROUTE_NOT_READY,
		pb.ErrorCode_ERROR_CODE_TRANSFER_INTERRUPTED:
		code = told
	}
	return backend.Fail(strings.TrimPrefix(code.String(), "ERROR_CODE_"), "the other daemon says: %s", strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return unicode.ReplacementChar
		}
		return r
	}, string(text)))
}

// appendFail appends the frame that tells of an error.
func appendFail(b []byte, file uint32, err error) []byte {
	d := backend.Detail(err)
	return header{kind: kindFail, file: file, offset: int64(d.Code)}.with(b, d.Message[:min(len(d.Message), maxText)])
}
