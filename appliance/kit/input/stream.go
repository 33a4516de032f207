package input

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/transform"
)

// Lines reads a text line by line, without waiting for its end: the writer of a pipe may keep it open.
type Lines struct {
	in    *bufio.Reader
	limit int
	read  int    // lines so far
	mark  string // the byte order mark of UTF-16; empty for UTF-8
	end   string // a line feed in the text's encoding
}

// NewLines reads lines of at most limit bytes from r.
func NewLines(r io.Reader, limit int) *Lines {
	return &Lines{in: bufio.NewReader(r), limit: limit, end: "\n"}
}

// Next returns the next line without its end, or io.EOF after the last. It refuses what Read refuses.
func (l *Lines) Next() (string, error) {
	line := []byte(l.mark)
	for len(line)%len(l.end) != 0 || !bytes.HasSuffix(line, []byte(l.end)) {
		b, err := l.in.ReadByte()
		if err == io.EOF && len(line) > len(l.mark) {
			break
		}
		if err != nil {
			return "", err
		}
		if line = append(line, b); len(line) > l.limit {
			return "", &TooLargeError{int64(l.limit)}
		}
		switch {
		case l.read > 0:
		case string(line) == "\xff\xfe":
			l.mark, l.end = string(line), "\n\x00"
		case string(line) == "\xfe\xff":
			l.mark, l.end = string(line), "\x00\n"
		}
	}
	text, err := Decode(line)
	if bad, ok := errors.AsType[*EncodingError](err); ok {
		bad.At.Line += l.read
	}
	l.read++
	return strings.TrimRight(string(text), "\r\n"), err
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
		err = errors.New("the terminal must send valid UTF-8 text: it looks set to Latin-1 or another code page")
	}
	return n, err
}
