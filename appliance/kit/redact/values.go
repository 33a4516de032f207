package redact

import (
	"regexp"
	"strings"
)

// This file finds where a value ends, and tells values from ordinary words.

const (
	quotes    = `'"`
	blanks    = " \t"
	digits    = "0123456789"
	lowercase = "abcdefghijklmnopqrstuvwxyz"
	uppercase = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	// closers may follow a value, but may also occur inside a password.
	closers = ",;&)]}>'\"\\`"
	// htmlAmpersand separates the parameters of a URL in HTML and XML.
	htmlAmpersand = "&amp;"
)

var wordBytes = func() (set [256]bool) {
	for _, c := range digits + lowercase + uppercase + "_-" {
		set[c] = true
	}
	return set
}()

// isAny is false for a position outside the text.
func isAny(text string, i int, set string) bool {
	if uint(i) < uint(len(text)) {
		for k := range len(set) { // most sets have a byte or two, for which an inlined loop beats strings.IndexByte
			if set[k] == text[i] {
				return true
			}
		}
	}
	return false
}

func skip(text string, i int, set string) int {
	for isAny(text, i, set) {
		i++
	}
	return i
}

func skipUntil(text string, i int, set string) int {
	for i < len(text) && !isAny(text, i, set) {
		i++
	}
	return i
}

func wordEnd(text string, i int) int {
	for i < len(text) && wordBytes[text[i]] {
		i++
	}
	return i
}

// afterQuote steps over a quote at i, which has backslashes before it if its string is printed inside another.
func afterQuote(text string, i int) (next int, ok bool) {
	at := skip(text, i, `\`)
	if isAny(text, at, quotes) {
		return at + 1, true
	}
	return i, false
}

// quoted returns the content of the string literal at i. One that was cut reaches to the end of the line.
func quoted(line string, i int) (content span, ok bool) {
	if isAny(line, i, "bfru") {
		i++
	}
	from, ok := afterQuote(line, i)
	if !ok {
		return span{}, false
	}
	// Each level of nesting doubles the backslashes, and adds one before a quote.
	escapes, run := from-1-i, 0
	for at := from; at < len(line); at++ {
		switch {
		case line[at] == '\\':
			run++
			continue
		case line[at] == line[from-1] && run%(2*escapes+2) == escapes:
			return span{from, at - escapes}, true
		}
		run = 0
	}
	return span{from, len(line)}, true
}

// unquoted returns the value at from: up to a space or the next field, and with all that it has in brackets.
func unquoted(line string, from int) span {
	i := wordEnd(line, from)
	for isAny(line, i, ".") { // a class with its module
		i = wordEnd(line, i+1)
	}
	if isAny(line, i, "(") || i == from && isAny(line, i, "[{<") {
		i = bracketsEnd(line, i)
	}
	for {
		i = skipUntil(line, i, blanks+closers)
		next := skip(line, i, closers+".:")
		gap := line[i:next]
		switch {
		case next == len(line), isAny(line, next, blanks),
			len(gap) > 1 && strings.ContainsAny(gap, quotes),
			gap == `\` && isAny(line, next, "nr"),
			strings.HasPrefix(line[i:], htmlAmpersand) && isAny(line, wordEnd(line, i+len(htmlAmpersand)), "="),
			isAny(line, wordEnd(line, next), "="):
			return span{from, i}
		}
		i = next
	}
}

func bracketsEnd(line string, i int) int {
	for depth := 0; i < len(line); {
		if content, ok := quoted(line, i); ok {
			i, _ = afterQuote(line, content.to)
			continue
		}
		switch line[i] {
		case '(', '[', '{', '<':
			depth++
		case ')', ']', '}', '>':
			depth--
		}
		i = max(i+1, skip(line, i, `\`))
		if depth == 0 {
			break
		}
	}
	return i
}

var (
	placeholder = regexp.MustCompile(`^(?:(?i:none|null|nil|true|false)|[*.…?]+|\[\]|\{\}|%(?:\(\w+\))?[sr]|\$\d\d?|\$\{[A-Z_]+\})$`)
	formatField = regexp.MustCompile(`^(?:[A-Z][a-z]+ )?(?:\{[^{}]*\})?$`)
)

// isPlaceholder recognises what stands for a value, or for its absence: password=None is often the very cause of a failure.
func isPlaceholder(value string, inSource bool) bool {
	return value == Mask || placeholder.MatchString(value) || inSource && formatField.MatchString(value)
}

// isWord reports whether a value could be a word of a sentence.
func isWord(value string) bool {
	value = strings.TrimRight(value, ".:")
	return skip(value, skip(value, 0, uppercase), lowercase+"-'") == len(value)
}

// isRemark recognises the words that messages say about a secret, where its value could stand.
func isRemark(value string) bool {
	switch strings.ToLower(strings.TrimRight(value, ".:")) {
	case "expired", "missing", "invalid", "required", "revoked", "empty", "unknown", "incorrect", "denied", "failed", "timeout",
		"unauthorized", "forbidden", "malformed", "yes", "no", "is", "was", "and", "or", "to", "not", "must", "needs", "requires",
		"option", "flag", "argument":
		return true
	}
	return false
}
