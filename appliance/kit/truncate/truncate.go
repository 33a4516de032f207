// Package truncate shortens text without splitting a character. It does not repair invalid UTF-8.
//
// Its results are stored, hashed and sent to peers, so they must not change between releases.
package truncate

import "unicode/utf8"

// Bytes returns the longest prefix of s that has at most n bytes.
func Bytes(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// FitBytes ends a text of more than n bytes with "...", which counts towards n. n must be at least 3.
func FitBytes(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return Bytes(s, n-len("...")) + "..."
}

// Runes returns the first n characters of s.
func Runes(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for i := range s {
		if n <= 0 {
			return s[:i]
		}
		n--
	}
	return s
}

// FitRunes ends a text of more than n characters with "…", which counts towards n. n must be at least 1.
func FitRunes(s string, n int) string {
	if len(Runes(s, n)) == len(s) {
		return s
	}
	return Runes(s, n-1) + "…"
}

// Excerpt returns the first n characters of s, followed by "…" if there are more.
func Excerpt(s string, n int) string {
	if head := Runes(s, n); len(head) < len(s) {
		return head + "…"
	}
	return s
}
