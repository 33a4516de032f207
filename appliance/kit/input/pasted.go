package input

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
	"unicode"
)

// Visible drops the characters without width that mail and chat programs put into long words.
func Visible(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, text)
}

// Code returns the letters and digits, in lower case, of a one-time code that was typed or pasted, alone or as the fragment of a link.
func Code(text string) string {
	text = text[strings.LastIndexByte(text, '#')+1:]
	if plain, err := url.PathUnescape(text); err == nil { // a browser escapes the > or quote that came with a link
		text = plain
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, text)
}

var bareEmail = regexp.MustCompile(`^(?:"[^"]+"|[^<>()\[\],;:"“„‘«]+)@(?:[\pL\pM\pN._-]*[\pL\pM\pN]|\[[\w.:]+\])$`)

// BareEmail refuses an e-mail address that was copied together with its surroundings.
func BareEmail(address string) error {
	switch {
	case Visible(address) != address:
		return errors.New("has an invisible character; type the address instead of pasting it")
	case !bareEmail.MatchString(address):
		return errors.New("must be a plain address like name@example.org, without mailto:, brackets, quotes or punctuation around it")
	}
	return nil
}
