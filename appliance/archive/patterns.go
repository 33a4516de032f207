package archive

import (
	"path"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// Patterns select places, name by name. * stands for any part of one name.

// Segments are the names in a place or pattern, in normal form C, since macOS lists names in form D.
func Segments(p string) []string {
	return strings.Split(norm.NFC.String(strings.TrimRight(p, "/")), "/")
}

// literal leaves * alone special: brackets and question marks are common in the names of releases.
var literal = strings.NewReplacer(`\`, `\\`, `[`, `\[`, `?`, `\?`)

// Below reports whether the place is at or below any of the patterns.
func Below(place string, patterns ...string) bool {
	have := Segments(place)
	return slices.ContainsFunc(patterns, func(p string) bool { return MatchesPrefix(have, Segments(p)) })
}

// MatchesPrefix is Below for the segments of a place and of one pattern.
func MatchesPrefix(have, want []string) bool {
	return len(have) >= len(want) && slices.EqualFunc(have[:len(want)], want, func(name, pattern string) bool {
		if !strings.Contains(pattern, "*") {
			return name == pattern
		}
		ok, _ := path.Match(literal.Replace(pattern), name) // an escaped pattern cannot be malformed
		return ok
	})
}
