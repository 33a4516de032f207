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
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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

// EncodingError says where bytes stop being text.
type EncodingError struct{ At Place }

func (e *EncodingError) Error() string {
	return fmt.Sprintf("must be valid UTF-8 text: at %s it has another encoding or a NUL byte; convert it to UTF-8", e.At)
}

// fromUTF16 converts text that starts with the byte order mark of UTF-16, and passes all else on.
func fromUTF16() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// Decode returns data as UTF-8 without a byte order mark. It reads UTF-8, and UTF-16 that starts with a mark; anything else
// is an *EncodingError. Line ends stay as they are, and plain UTF-8 is not copied.
func Decode(data []byte) ([]byte, error) {
	wasUTF8 := utf8.Valid(data)
	if !wasUTF8 {
		data, _, _ = transform.Bytes(fromUTF16(), data) // it replaces what it cannot read, and never fails
	}
	return checked(data, wasUTF8)
}

// checked drops byte order marks, of which a tool may have added a second. It refuses NUL, because UTF-16 without a mark is
// otherwise valid UTF-8 as long as its letters are English. Unless the text came as UTF-8, U+FFFD marks what could not be read.
func checked(text []byte, wasUTF8 bool) ([]byte, error) {
	text = bytes.TrimLeft(text, byteOrderMark)
	at := bytes.IndexByte(text, 0)
	if !wasUTF8 {
		at = bytes.IndexAny(text, "\x00\uFFFD") // which also finds invalid bytes
	}
	if at >= 0 {
		return nil, &EncodingError{placeAfter(text[:at])}
	}
	return text, nil
}

// Text is Decode with every CRLF turned into LF.
func Text(data []byte) (string, error) {
	data, err := Decode(data)
	return strings.ReplaceAll(string(data), "\r\n", "\n"), err
}

// Check returns an *EncodingError unless s is UTF-8 text. It is for what arrives as a string: an argument, a variable, a
// parameter of a URL.
func Check(s string) error {
	_, err := checked([]byte(s), utf8.ValidString(s))
	return err
}

// WithoutMark drops the byte order mark of a string that another program has read from a file.
func WithoutMark(s string) string { return strings.TrimLeft(s, byteOrderMark) }

func hasPrefix(data []byte, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return bytes.HasPrefix(data, []byte(p)) })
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
