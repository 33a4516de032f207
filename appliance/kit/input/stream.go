package input

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/transform"
)

// Lines reads a text line by line, without waiting for its end: the writer of a pipe may keep it open.
type Lines struct {
	in    *bufio.Reader
	limit int
	read  int // lines so far
	utf16 bool
}

// NewLines reads lines of at most limit bytes from r.
func NewLines(r io.Reader, limit int) *Lines {
	return &Lines{in: bufio.NewReader(r), limit: limit}
}

// Next returns the next line without its end, or io.EOF after the last. It refuses what Read refuses.
func (l *Lines) Next() (string, error) {
	if l.read == 0 && !l.utf16 {
		first, err := l.in.Peek(1)
		if err != nil {
			return "", err
		}
		// The decoder waits for three bytes, which the answer "y" never sends. So it only gets what cannot be UTF-8.
		if l.utf16 = first[0] >= 0xFE; l.utf16 {
			l.in = bufio.NewReader(transform.NewReader(l.in, fromUTF16()))
		}
	}
	var line []byte
	for !bytes.HasSuffix(line, []byte{'\n'}) {
		b, err := l.in.ReadByte()
		if err == io.EOF && len(line) > 0 {
			break
		}
		if err != nil {
			return "", err
		}
		if line = append(line, b); len(line) > l.limit {
			return "", &TooLargeError{int64(l.limit)}
		}
	}
	text, err := checked(line, !l.utf16 && utf8.Valid(line))
	if bad, ok := errors.AsType[*EncodingError](err); ok {
		bad.At.Line += l.read
	}
	l.read++
	return string(bytes.TrimRight(text, "\r\n")), err
}

// Keys passes on what is typed at a terminal in raw mode, and fails at the first key that is not UTF-8. The line editor
// would drop such a key in silence.
func Keys(terminal io.Reader) io.Reader {
	return keys{transform.NewReader(terminal, encoding.UTF8Validator)}
}

type keys struct{ checked io.Reader }

func (k keys) Read(p []byte) (int, error) {
	n, err := k.checked.Read(p)
	if errors.Is(err, encoding.ErrInvalidUTF8) {
		err = errors.New("the terminal must send valid UTF-8 text: set its encoding to UTF-8")
	}
	return n, err
}
