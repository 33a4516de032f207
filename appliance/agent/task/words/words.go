// Package words splits text into the words that a search finds: runs of letters and digits of one script, in lower case and without accents.
// The index of tasks stores their hashes, so a change to these rules needs a migration that makes all its segments stale.
package words

import (
	"bytes"
	"hash/crc32"
	"iter"
	"regexp"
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

// lineEscapes are those that JSON inside a JSON string has, or the repr of a string inside a text.
var lineEscapes = strings.NewReplacer(`\n`, " ", `\r`, " ", `\t`, " ")

// AppendUnescaped adds a field once more if it has such escapes, since nothing tells the \n of a new line from that of C:\new.
func (t Text) AppendUnescaped(field string, isJSON bool) Text {
	if isJSON && !strings.Contains(field, `\\`) || !strings.Contains(field, `\`) {
		return t
	}
	if plain := lineEscapes.Replace(field); plain != field {
		return t.append(plain, isJSON)
	}
	return t
}

// script is as much of a character's script as ends a word.
type script int

const (
	latin script = iota // and digits
	otherSpaced
	unspaced // each character is a word, so a search for several is a phrase
)

// splitter appends the words of one field.
type splitter struct {
	text Text
	last script
}

func (t Text) append(field string, isJSON bool) Text {
	s := splitter{text: append(t, ' ')}
	for field != "" {
		r, size := utf8.DecodeRuneInString(field)
		if r == '\\' {
			r, size = unescape(field, isJSON)
		}
		field = field[size:]
		switch {
		case (r == 'T' || r == 't') && isAfterDate(s.text, field):
			s.text = s.text.endWord()
		case r == '-' && continuesUUID(field):
			s.text = append(s.text.endWord(), strings.ToLower(field[:uuidMiddle])...)
			field = field[uuidMiddle:]
		case r >= utf8.RuneSelf && unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark):
			for _, part := range norm.NFKD.String(string(r)) { // so that neither width nor composition matters
				s.add(part)
			}
		default:
			s.add(r)
		}
	}
	return s.text.endWord()
}

// isAfterDate reports the place of the T in 2026-06-02T10:00.
func isAfterDate(before Text, after string) bool {
	const date = " 0000 00 00"
	if len(before) < len(date) || after != "" && unicode.IsLetter(rune(after[0])) {
		return false
	}
	for i, c := range before[len(before)-len(date):] {
		if c != date[i] && (date[i] == ' ' || c < '0' || c > '9') {
			return false
		}
	}
	return true
}

// uuidMiddle is the length of a UUID's three short groups. They stay one word, because each alone is often somebody's order number.
const uuidMiddle = len("0000-0000-0000")

var uuidRest = regexp.MustCompile(`^(?:[[:xdigit:]]{4}-){3}[[:xdigit:]]{12}`)

// continuesUUID reports whether the text is what follows a UUID's first dash.
func continuesUUID(text string) bool {
	return len(text) > uuidMiddle && text[uuidMiddle] == '-' && uuidRest.MatchString(text) // the first tests spare most dashes the last
}

// plainLetters are those that Unicode does not decompose.
var plainLetters = map[rune]string{'ß': "ss", 'æ': "ae", 'œ': "oe", 'ø': "o", 'ł': "l", 'đ': "d"}

func (s *splitter) add(r rune) {
	switch {
	case r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)):
		s.enter(latin)
		s.text = append(s.text, byte(unicode.ToLower(r)))
	case r < utf8.RuneSelf, !unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark):
		s.text = s.text.endWord()
	case isAccent(r):
	case continuesCharacter(r):
		s.text = utf8.AppendRune(s.text, r)
	default:
		s.enter(scriptOf(r))
		r = unicode.ToLower(unicode.ToUpper(r))
		if plain, ok := plainLetters[r]; ok {
			s.text = append(s.text, plain...)
		} else {
			s.text = utf8.AppendRune(s.text, r)
		}
	}
}

func (s *splitter) enter(next script) {
	if next != s.last || next == unspaced {
		s.text = s.text.endWord()
	}
	s.last = next
}

func scriptOf(r rune) script {
	switch {
	case r == 'ー', unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul, unicode.Thai):
		return unspaced
	case unicode.In(r, unicode.Latin, unicode.Digit):
		return latin
	}
	return otherSpaced
}

// isAccent reports what writers may leave out: accents, the vowel signs of Arabic and Hebrew, and the Arabic tatweel.
func isAccent(r rune) bool {
	isSemitic := r >= 0x590 && r <= 0x6ff
	return r >= 0x300 && r <= 0x36f || isSemitic && unicode.IsMark(r) || r == 0x640
}

// continuesCharacter reports a mark, or the vowel or last consonant of a Korean syllable.
func continuesCharacter(r rune) bool {
	return unicode.IsMark(r) && !unicode.Is(unicode.Thai, r) || r >= 0x1160 && r <= 0x11ff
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

// Hashes yields the hash of each word, and for the middle of a UUID of each group. Different words may have the same.
func (t Text) Hashes() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for word := range bytes.FieldsFuncSeq(t, func(r rune) bool { return r == ' ' || r == '-' }) {
			if !yield(crc32.ChecksumIEEE(word)) {
				return
			}
		}
	}
}
