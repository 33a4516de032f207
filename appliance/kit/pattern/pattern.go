// Package pattern matches names against what people type into rules.
package pattern

import (
	"path"
	"strings"
)

// literal leaves only * and ? special. A slash becomes NUL in pattern and name, because path.Match would stop a star at it. And it tries
// what follows a star at every byte, so ? must refuse the U+FFFD that it reads in the middle of a character.
var literal = strings.NewReplacer(`\`, `\\`, `[`, `\[`, "/", "\x00", "?", "[^\uFFFD]")

// Matches reports whether the whole name fits the pattern, in which * stands for any text and ? for one character. The empty
// pattern fits every name.
func Matches(pattern, name string) bool {
	ok, _ := path.Match(literal.Replace(pattern), strings.ReplaceAll(name, "/", "\x00")) // an escaped pattern cannot be malformed
	return ok || pattern == ""
}
