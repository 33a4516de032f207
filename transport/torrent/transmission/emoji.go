package transmission

import (
	"bytes"
	"regexp"
	"strconv"
)

// longEscape also matches an escaped backslash, so that what follows one is not taken for an escape.
var longEscape = regexp.MustCompile(`\\\\|\\u1f[0-9a][0-9a-f]{2}`)

// mendEmoji repairs the JSON of Transmission 3.00, which writes a character beyond U+FFFF as \u and five digits. That also
// reads as another character and a digit, so only the blocks of the emoji are repaired: their other reading is a letter of
// ancient Greek with one of 0-9 a-f right after it.
func mendEmoji(text []byte) []byte {
	if !bytes.Contains(text, []byte(`\u1f`)) {
		return text
	}
	return longEscape.ReplaceAllFunc(text, func(escape []byte) []byte {
		n, err := strconv.ParseInt(string(escape[2:]), 16, 32)
		if err != nil {
			return escape
		}
		return []byte(string(rune(n)))
	})
}
