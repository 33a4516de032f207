package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"signalbox/appliance/kit/input"
)

// splitList parts entries at commas and line ends.
func splitList(text string) []string {
	return trimEntries(strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == '\n' || r == '\r' }))
}

func trimEntries(parts []string) (entries []string) {
	for _, s := range parts {
		if s = strings.TrimSpace(s); s != "" {
			entries = append(entries, s)
		}
	}
	return entries
}

// splitSecrets takes a part that is too short for a secret as the sign of one that was cut at a comma.
func splitSecrets(text string) ([]string, error) {
	entries := splitList(text)
	for i, s := range entries {
		if err := masterSecretRule(NewSecret(s)); err != nil && strings.Contains(text, ",") {
			return nil, fmt.Errorf(`entry %d: %w; a secret that holds a comma needs the JSON form, ["first", "second"]`, i+1, err)
		}
	}
	return entries, nil
}

// patternToken is the next piece of a regular expression that a comma cannot part: quoted text, an escape, a character
// class, a repetition count or a single character.
var patternToken = regexp.MustCompile(`\\Q.*?\\E|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\n])*\]|\{\d+,\d*\}|(?s:.)`)

// splitPatterns parts regular expressions at line ends and at the commas that are not part of their syntax. A pattern that
// is cut in the wrong place matches nothing and lets secrets through, so whatever is in doubt is refused.
func splitPatterns(text string) ([]string, error) {
	if err := input.Check(text); err != nil {
		return nil, err
	}
	var parts []string
	start, depth := 0, 0
	for _, at := range patternToken.FindAllStringIndex(text, -1) {
		switch token := text[at[0]:at[1]]; {
		case token == "(":
			depth++
		case token == ")":
			depth--
		case token == "\n", token == "\r", token == "," && depth == 0:
			parts, start = append(parts, text[start:at[0]]), at[1]
		}
	}
	entries := trimEntries(append(parts, text[start:]))
	for i, s := range entries {
		err := input.Bare(s)
		if err == nil && strings.Contains(text, ",") && !wholePattern(s) {
			err = errors.New("is not a whole regular expression")
		}
		if err != nil {
			return nil, fmt.Errorf(`entry %d: %q %w; the JSON form leaves no doubt: ["iban", "kdnr_\\d{3,5}"]`, i+1, s, err)
		}
	}
	return entries, nil
}

// halfCount is what a comma leaves of "{,5}" or "{3, 5}". RE2 would take it for plain text.
var halfCount = regexp.MustCompile(`[^\\]\{\s*\d*$`)

func wholePattern(s string) bool {
	_, err := regexp.Compile(s)
	return err == nil && !halfCount.MatchString(s)
}
