// Package input reads what people type and save: text, JSON, times, time zones, durations and sizes. Every file, flag, variable
// and request body passes through it, so that the same spelling means the same thing everywhere.
//
// An error is the second half of a sentence ("must be ..."): the caller puts the name of the file, flag or field in front.
// No error quotes the text, which may be a secret.
//
// Frames that agents and daemons sign are not read here. Their protocols fix the bytes.
package input

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\uFEFF"

// Place is a position in a text. Both numbers start at 1, and columns count characters.
type Place struct{ Line, Column int }

func (p Place) String() string { return fmt.Sprintf("line %d, column %d", p.Line, p.Column) }

// placeAfter is the place of the character that follows the text.
func placeAfter(text []byte) Place {
	last := text[bytes.LastIndexByte(text, '\n')+1:]
	return Place{Line: bytes.Count(text, []byte{'\n'}) + 1, Column: utf8.RuneCount(last) + 1}
}

// EncodingError says where bytes stop being text, and what they probably are.
type EncodingError struct {
	At    Place
	Guess string
}

func (e *EncodingError) Error() string {
	return fmt.Sprintf("must be valid UTF-8 text: at %s it looks like %s", e.At, e.Guess)
}

// Decode returns data as UTF-8 without a byte order mark. It reads UTF-8, and UTF-16 that starts with a mark; anything else
// is an *EncodingError. Line ends stay as they are, and plain UTF-8 is not copied.
func Decode(data []byte) ([]byte, error) {
	var err error
	switch {
	case hasPrefix(data, "\xff\xfe\x00\x00", "\x00\x00\xfe\xff"):
		err = &EncodingError{Place{1, 1}, "UTF-32"}
	case hasPrefix(data, "\xff\xfe"):
		data, err = fromUTF16(data[2:], binary.LittleEndian)
	case hasPrefix(data, "\xfe\xff"):
		data, err = fromUTF16(data[2:], binary.BigEndian)
	}
	if err != nil {
		return nil, err
	}
	// A tool that adds a mark does not always look whether there is one.
	for hasPrefix(data, byteOrderMark) {
		data = data[len(byteOrderMark):]
	}
	if err := check(data); err != nil {
		return nil, err
	}
	return data, nil
}

// Text is Decode with every CRLF turned into LF.
func Text(data []byte) (string, error) {
	data, err := Decode(data)
	return strings.ReplaceAll(string(data), "\r\n", "\n"), err
}

// Check returns an *EncodingError unless s is UTF-8 text. It is for what arrives as a string: an argument, a variable, a
// parameter of a URL.
func Check(s string) error { return check([]byte(s)) }

// WithoutMark drops the byte order mark of a string that another program has read from a file.
func WithoutMark(s string) string { return strings.TrimLeft(s, byteOrderMark) }

// check also refuses NUL: UTF-16 without a mark is otherwise valid UTF-8 as long as its letters are English.
func check(data []byte) error {
	if utf8.Valid(data) && bytes.IndexByte(data, 0) < 0 {
		return nil
	}
	for at := 0; ; {
		r, size := utf8.DecodeRune(data[at:])
		if r == 0 || r == utf8.RuneError && size == 1 {
			return &EncodingError{placeAfter(data[:at]), guess(data, at)}
		}
		at += size
	}
}

func fromUTF16(data []byte, order binary.ByteOrder) ([]byte, error) {
	out := make([]byte, 0, len(data)/2)
	for ; len(data) >= 2; data = data[2:] {
		r := rune(order.Uint16(data))
		if utf16.IsSurrogate(r) {
			if len(data) < 4 {
				break
			}
			if r = utf16.DecodeRune(r, rune(order.Uint16(data[2:]))); r == utf8.RuneError {
				break
			}
			data = data[2:]
		}
		out = utf8.AppendRune(out, r)
	}
	if len(data) > 0 {
		return nil, &EncodingError{placeAfter(out), "UTF-16 with half a character"}
	}
	return out, nil
}

// guess names the encoding of data, which is UTF-8 text up to the offset.
func guess(data []byte, at int) string {
	rest := data[at:]
	zeros := bytes.Count(data, []byte{0})
	switch {
	case hasPrefix(data, "\x1f\x8b", "PK\x03\x04"):
		return "a compressed file or an office document"
	case hasPrefix(data, "\xff\xfe", "\xfe\xff"):
		return "UTF-16"
	case zeros > 1 && zeros*4 >= len(data) && !bytes.Contains(data, []byte{0, 0, 0}):
		return "UTF-16 without a byte order mark"
	case zeros > 0:
		return "binary data, with a NUL byte"
	case len(rest) > 1 && !utf8.FullRune(rest):
		return "UTF-8 that is cut off inside a character"
	case utf8.RuneCount(data[:at]) < at:
		return "UTF-8 mixed with another encoding"
	case len(rest) >= 4 && rest[1]&rest[2]&rest[3] >= utf8.RuneSelf:
		// Western words seldom have four accented letters in a row.
		return "a code page such as Windows-1251, GBK or Shift JIS"
	}
	return "Windows-1252 or Latin-1"
}

func hasPrefix(data []byte, prefixes ...string) bool {
	for _, p := range prefixes {
		if len(data) >= len(p) && string(data[:len(p)]) == p {
			return true
		}
	}
	return false
}

// Escape writes the bytes of s that are not UTF-8 as \xNN. It is for what is only recorded and cannot be refused, such as
// the name that a client gives itself: unlike a replacement character, it keeps what was sent.
func Escape(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	var out strings.Builder
	for i, r := range s {
		if r == utf8.RuneError && !strings.HasPrefix(s[i:], string(r)) {
			fmt.Fprintf(&out, `\x%02x`, s[i])
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}
