package folder

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"signalbox/appliance/kit/input"
)

// ReadIgnoreFile returns the patterns of a gitignore file. Git takes any line, so one that matches nothing is left out with a warning.
func ReadIgnoreFile(text string) (patterns, warnings []string) {
	for i, line := range ignoreLines(text) {
		line = input.WithoutMark(strings.TrimSuffix(line, "\r")) // a file that was appended brings its own mark
		pattern := escapeBytes(line)
		g, err := ParseIgnore([]string{pattern})
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("line %d is skipped: %v", i+1, err))
		}
		if g.Empty() {
			continue
		}
		patterns = append(patterns, pattern)
		if err := input.Bare(strings.ReplaceAll(strings.TrimRight(pattern, " "), "\r", "")); err != nil {
			warnings = append(warnings, fmt.Sprintf("line %d: %q %v; that counts as part of the pattern", i+1, line, err))
		}
	}
	return patterns, warnings
}

// ignoreLines ends lines at CR only in a file of classic Mac OS. Elsewhere a CR is part of a name, as in the "Icon\r" of macOS.
func ignoreLines(text string) []string {
	inner := strings.ReplaceAll(strings.TrimRight(text, "\r"), "[\r]", "")
	if !strings.Contains(text, "\n") && strings.Contains(inner, "\r") {
		return strings.Split(text, "\r")
	}
	return strings.Split(text, "\n")
}

// escapedBytes plus a byte is the private-use character that stands for it in a pattern if it is not UTF-8, since patterns travel as JSON.
const escapedBytes = 0x10fe00

func escapeBytes(line string) string {
	var b strings.Builder
	for line != "" {
		r, size := utf8.DecodeRuneInString(line)
		if r == utf8.RuneError && size == 1 {
			r = escapedBytes + rune(line[0])
		}
		b.WriteRune(r)
		line = line[size:]
	}
	return b.String()
}

func unescapeBytes(pattern string) string {
	var b strings.Builder
	for _, r := range pattern {
		if c := r - escapedBytes; c >= utf8.RuneSelf && c <= 0xff {
			b.WriteByte(byte(c))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// VisibleCR stands for a carriage return where patterns are shown or edited.
const VisibleCR = "␍"

// ShowPattern makes the carriage returns of a pattern visible.
func ShowPattern(pattern string) string { return strings.ReplaceAll(pattern, "\r", VisibleCR) }
