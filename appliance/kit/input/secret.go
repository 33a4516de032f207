package input

import (
	"errors"
	"regexp"
	"strings"
	"unicode"
)

var (
	// secretName is narrow, since a generated secret may contain an equals sign.
	secretName    = regexp.MustCompile(`(?i)^(?:export +)?(?:\w+_)?(?:pass(?:word|phrase)?|secret|key|key_id|token) *= *`)
	wholeVariable = regexp.MustCompile(`^\$(?:[A-Z][A-Z0-9_]*|\{\w+\})$`)
)

// Secret is Bare for a passphrase or credential. It also refuses what its owner could not see or did not mean to be part of it.
// The error never quotes the value.
func Secret(value string) error {
	if err := Bare(value); err != nil {
		return err
	}
	switch {
	case strings.ContainsFunc(value, func(r rune) bool { return r != ' ' && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z) }):
		return errors.New("has a tab, a no-break space or an invisible character")
	case strings.HasPrefix(value, "# "):
		return errors.New("is a comment line")
	case secretName.MatchString(value):
		return errors.New("has a variable's name and = at its start")
	case wholeVariable.MatchString(value):
		return errors.New("is a variable that no shell has expanded")
	}
	return nil
}

// CleanSecret guesses what a value that Secret refuses was meant to be. Use it only where the guess can be verified.
func CleanSecret(value string) string {
	value = strings.ReplaceAll(Visible(value), "\u00a0", " ")
	value, _, _ = strings.Cut(value, " # ")
	value = secretName.ReplaceAllString(strings.TrimSpace(value), "")
	return strings.Trim(Token(value), "“”„‘’")
}
