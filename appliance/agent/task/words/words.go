// Package words splits text into the words that a search finds: runs of letters and digits, in lower case and without accents.
// The index of tasks stores their hashes, so a change to these rules needs a migration that makes all its segments stale.
package words

import (
	"bytes"
	"hash/crc32"
	"iter"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Text is words with one space on either side of each. A second space separates fields, so that no phrase spans two.
type Text []byte

// Append adds a field of plain text.
func (t Text) Append(field string) Text { return t.append(field, false) }

// AppendJSON adds a field of JSON, whose escapes stand for their characters.
func (t Text) AppendJSON(field string) Text { return t.append(field, true) }

// AppendCamelParts adds a field with the parts of each name such as CardDeclined or SMTPError.
func (t Text) AppendCamelParts(field string) Text {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	for name := range strings.FieldsFuncSeq(field, isSeparator) {
		var parts []string
		start := 0
		for i := 1; i < len(name); i++ {
			if startsPart(name, i) {
				parts = append(parts, name[start:i])
				start = i
			}
		}
		if start > 0 {
			t = t.Append(strings.Join(parts, " ") + " " + name[start:])
		}
	}
	return t
}

func startsPart(name string, i int) bool {
	isLower := func(at int) bool { return at < len(name) && 'a' <= name[at] && name[at] <= 'z' }
	return 'A' <= name[i] && name[i] <= 'Z' && (isLower(i-1) || isLower(i+1))
}

func (t Text) append(field string, isJSON bool) Text {
	t = append(t, ' ')
	for field != "" {
		r, size := utf8.DecodeRuneInString(field)
		if r == '\\' {
			r, size = unescape(field, isJSON)
		}
		field = field[size:]
		switch {
		case r >= utf8.RuneSelf && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai):
			// These scripts have no spaces, so each character is a word and a search for several is a phrase.
			t = utf8.AppendRune(t.endWord(), r)
			t = t.endWord()
		case unicode.IsLetter(r) || unicode.IsDigit(r) || r >= utf8.RuneSelf && unicode.IsMark(r):
			t = t.appendPlain(unicode.ToLower(unicode.ToUpper(r)))
		default:
			t = t.endWord()
		}
	}
	return t.endWord()
}

// plainLetters are those that Unicode does not decompose.
var plainLetters = map[rune]string{'ß': "ss", 'æ': "ae", 'œ': "oe", 'ø': "o", 'ł': "l", 'đ': "d"}

// appendPlain drops accents. It keeps the marks of scripts in which they are vowels.
func (t Text) appendPlain(letter rune) Text {
	if letter < utf8.RuneSelf {
		return append(t, byte(letter))
	}
	for _, r := range norm.NFD.String(string(letter)) {
		isAccent := r >= 0x300 && r <= 0x36f
		if plain, ok := plainLetters[r]; ok {
			t = append(t, plain...)
		} else if !isAccent {
			t = utf8.AppendRune(t, r)
		}
	}
	return t
}

func (t Text) endWord() Text {
	if t[len(t)-1] == ' ' {
		return t
	}
	return append(t, ' ')
}

// unescape reads text that begins with a backslash. Every escape but \uXXXX separates words.
func unescape(text string, isJSON bool) (r rune, size int) {
	r, size = codeUnit(text)
	switch {
	case utf16.IsSurrogate(r):
		low, more := codeUnit(text[size:])
		return utf16.DecodeRune(r, low), size + more
	case size > 0:
		return r, size
	case isJSON:
		return ' ', min(2, len(text))
	}
	return ' ', 1
}

// codeUnit reads \uXXXX; size is 0 for anything else. The backslash may be doubled, as agents send JSON inside JSON strings.
func codeUnit(text string) (r rune, size int) {
	for _, prefix := range []string{`\u`, `\\u`} {
		digits, ok := strings.CutPrefix(text, prefix)
		if !ok || len(digits) < 4 {
			continue
		}
		if unit, err := strconv.ParseUint(digits[:4], 16, 16); err == nil {
			return rune(unit), len(prefix) + 4
		}
	}
	return 0, 0
}

// Hashes yields the hash of each word. Different words may have the same.
func (t Text) Hashes() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for word := range bytes.FieldsSeq(t) {
			if !yield(crc32.ChecksumIEEE(word)) {
				return
			}
		}
	}
}
