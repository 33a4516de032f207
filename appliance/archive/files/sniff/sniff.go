// Package sniff tells from the two ends of a file what kind of bytes it has, and whether a change has kept that kind (archive 7.8).
package sniff

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Class is what the bytes of a file look like.
type Class uint8

// The classes. They are stored and sent, so their numbers never change.
const (
	Unknown Class = iota
	Text
	Framed // it begins and ends as its format prescribes
	Signed // it begins with the signature of a format
	Other  // it has some structure, which is not recognised
	Random
	Blank // it begins with one repeated byte
	classes
)

// ClassOf reads a stored or sent number, which may be from a later release.
func ClassOf(n uint32) Class {
	if n >= uint32(classes) {
		return Unknown
	}
	return Class(n)
}

const (
	headBytes = 4096
	tailBytes = 1024
	// leastBytes are needed to tell words from encoded ciphertext.
	leastBytes = 64
	// longWord is more bytes than writing usually has between two breaks.
	longWord = 40
)

// Sample keeps the ends of what is written to it.
type Sample struct{ head, tail []byte }

// Reset begins another file.
func (s *Sample) Reset() { s.head, s.tail = s.head[:0], s.tail[:0] }

// Add takes the next bytes of the file.
func (s *Sample) Add(b []byte) {
	s.head = append(s.head, b[:min(len(b), headBytes-len(s.head))]...)
	s.tail = append(s.tail, b[max(0, len(b)-tailBytes):]...)
	s.tail = slices.Delete(s.tail, 0, max(0, len(s.tail)-tailBytes))
}

// Class judges the file, once all of it was added.
func (s *Sample) Class() Class {
	switch {
	case len(s.head) == 0:
		return Unknown
	case bytes.HasPrefix(s.head, []byte(pdf)) || !isText(s.head):
		return s.binaryClass()
	case !hasWords(s.head):
		return Other
	case isText(s.tail) && hasWords(s.tail):
		return Text
	case noiseOf(s.tail) == Random: // some ransomware spares the beginning
		return Random
	}
	return Other
}

func (s *Sample) binaryClass() Class {
	for _, f := range formats {
		if !bytes.HasPrefix(s.head[min(f.offset, len(s.head)):], []byte(f.signature)) {
			continue
		}
		if f.end != "" && bytes.Contains(s.tail[max(0, len(s.tail)-f.endWithin):], []byte(f.end)) {
			return Framed
		}
		return Signed
	}
	return noiseOf(s.head)
}

// isText allows any encoding with ASCII in it. A tenth of random bytes are control characters, but a few may have none by chance.
func isText(b []byte) bool {
	controls := 0
	for _, c := range b {
		if c < ' ' && (c < '\b' || c > '\r') && c != '\x1b' {
			controls++
		}
	}
	return controls*100 <= len(b) && (len(b) >= 2*leastBytes || utf8.Valid(b))
}

// hasWords tells writing from printable ciphertext, such as base64 in its armour, or text whose bytes were all shifted.
func hasWords(text []byte) bool {
	breaks := 0
	for _, c := range string(text) {
		if unicode.IsSpace(c) || c == ',' || c >= utf8.RuneSelf && unicode.IsPunct(c) {
			breaks++
		}
	}
	encoded := 0
	for run := range bytes.FieldsFuncSeq(text, func(c rune) bool { return !isBase64(c) }) {
		if len(run) >= longWord && bytes.ContainsAny(run, "0123456789") {
			encoded += len(run)
		}
	}
	return len(text) < leastBytes || breaks*longWord >= len(text) && 3*encoded < len(text)
}

func isBase64(c rune) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.ContainsRune("+/-_=", c)
}

// noiseOf counts the pairs of equal bytes. Between Random and Other lies a gap, so that no edit takes a file across by chance.
func noiseOf(b []byte) Class {
	var seen [256]int
	pairs := 0
	for _, c := range b {
		pairs += seen[c]
		seen[c]++
	}
	byChance := float64(len(b)*(len(b)-1)) / 2 / 256
	most := 1.25*byChance + 4*math.Sqrt(byChance) + 2 // a quarter more leaves room for a short header
	switch {
	case seen[b[0]] == len(b):
		return Blank
	case float64(pairs) <= most:
		return Random
	case float64(pairs) > 2*most:
		return Other
	}
	return Unknown
}
