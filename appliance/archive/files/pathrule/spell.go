package pathrule

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Spell writes a name of the file system as text that messages, databases and terminals can hold: each byte of a backslash,
// of a control character and of what is no UTF-8 becomes \xNN. Check allows no backslash, so a path that passes it is its own
// spelling, and no other path has that spelling.
func Spell(raw string) string {
	var b strings.Builder
	done := 0
	for i := 0; i < len(raw); {
		r, n := utf8.DecodeRuneInString(raw[i:])
		if r == '\\' || unicode.IsControl(r) || r == utf8.RuneError && n == 1 {
			b.WriteString(raw[done:i])
			for _, c := range []byte(raw[i : i+n]) {
				fmt.Fprintf(&b, `\x%02x`, c)
			}
			done = i + n
		}
		i += n
	}
	if done == 0 {
		return raw
	}
	return b.String() + raw[done:]
}

// Odd reports whether a spelled path differs from its name in the file system.
func Odd(spelled string) bool { return strings.IndexByte(spelled, '\\') >= 0 }

// Raw is the reverse of Spell. Text that Spell cannot have written stays as it is, so no escape makes a slash or a dot.
func Raw(spelled string) string {
	if !Odd(spelled) {
		return spelled
	}
	raw := make([]byte, 0, len(spelled))
	for rest := spelled; rest != ""; {
		c, n := rest[0], 1
		if len(rest) >= 4 && rest[:2] == `\x` {
			if v, err := strconv.ParseUint(rest[2:4], 16, 8); err == nil {
				c, n = byte(v), 4
			}
		}
		raw, rest = append(raw, c), rest[n:]
	}
	if Spell(string(raw)) != spelled {
		return spelled
	}
	return string(raw)
}

// CheckSpelled is Check for the paths of plain trees, which may have any name that Linux allows.
func CheckSpelled(path string) error {
	if err := CheckLinkText(path); err != nil {
		return err
	}
	if path[0] == '/' {
		return unsafe(path, "must be relative")
	}
	return checkComponents(path)
}

// CheckLinkText checks the spelled text of a symbolic link. It may lead anywhere, because nothing follows it.
func CheckLinkText(text string) error {
	if err := checkLength(text); err != nil {
		return err
	}
	switch raw := Raw(text); {
	case Spell(raw) != text:
		return unsafe(text, `must write a backslash, control characters and what is not valid UTF-8 as \xNN, and nothing else`)
	case strings.IndexByte(raw, 0) >= 0:
		return unsafe(text, "must not contain NUL")
	}
	return nil
}
