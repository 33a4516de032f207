package redact

import (
	"strconv"
	"strings"
)

// This file finds the secrets in percent-encoded text, such as a URL that is a parameter of another.

const (
	// encodedPunctuation is what common encoders write besides words.
	encodedPunctuation = "%+.~/:@!*()"
	urlSeparators      = ":/?&=@"
)

// hasEncodedSeparator looks for what may be a colon or an equals sign, encoded once or more often.
func hasEncodedSeparator(text string) bool {
	return strings.Contains(text, "%3") || strings.Contains(text, "%25")
}

// scanEncoded reads each encoded part of the line as the text that it stands for.
func (s *scanner) scanEncoded() {
	for from := 0; from < len(s.line); {
		to := from
		for to < len(s.line) && (wordBytes[s.line[to]] || isAny(s.line, to, encodedPunctuation)) {
			to++
		}
		if part := s.line[from:to]; hasEncodedSeparator(part) {
			decoded, origin := percentDecode(part)
			inner := scanner{Redactor: s.Redactor, line: decoded}
			inner.scanLine()
			for _, secret := range inner.secrets {
				s.mask(span{from + origin[secret.from], from + origin[secret.to]})
			}
		}
		from = to + 1
	}
}

// percentDecode also returns where each decoded byte, and the end, lies in the text.
func percentDecode(text string) (decoded string, origin []int) {
	out := make([]byte, 0, len(text))
	origin = make([]int, 0, len(text)+1)
	for i := 0; i < len(text); {
		origin = append(origin, i)
		c, next := decodeByte(text, i)
		out = append(out, c)
		i = next
	}
	return string(out), append(origin, len(text))
}

// decodeByte undoes repeated encoding only for the separators of a URL: any other byte that was encoded twice is inside a value.
func decodeByte(text string, i int) (c byte, next int) {
	if text[i] == '+' {
		return ' ', i + 1
	}
	if text[i] != '%' {
		return text[i], i + 1
	}
	last := i + 1
	for strings.HasPrefix(text[last:], "25") {
		last += 2
	}
	if c, ok := hexByte(text, last); ok && strings.IndexByte(urlSeparators, c) >= 0 {
		return c, last + 2
	}
	if c, ok := hexByte(text, i+1); ok {
		return c, i + 3
	}
	return '%', i + 1
}

func hexByte(text string, i int) (c byte, ok bool) {
	if i+2 > len(text) {
		return 0, false
	}
	n, err := strconv.ParseUint(text[i:i+2], 16, 8)
	return byte(n), err == nil
}
