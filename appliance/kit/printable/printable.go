// Package printable keeps a text that anybody may have written from hiding or reordering the text around it, in a terminal, a page or
// a chat.
package printable

import (
	"strings"
	"unicode"
)

// Rune replaces control characters, except line breaks and tabs, and those that change the direction of what follows.
func Rune(r rune) rune {
	overrides := r >= '\u202a' && r <= '\u202e' || r >= '\u2066' && r <= '\u2069'
	if overrides || unicode.IsControl(r) && r != '\n' && r != '\t' && r != '\r' {
		return unicode.ReplacementChar
	}
	return r
}

// Text applies Rune to each character.
func Text(s string) string { return strings.Map(Rune, s) }
