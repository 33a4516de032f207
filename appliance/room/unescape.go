package room

import (
	"regexp"
	"strings"
)

var (
	escapeOrFence = regexp.MustCompile("\\\\[[:punct:]]|`+")
	backtickRun   = regexp.MustCompile("`+")
)

// Unescape removes Markdown's backslash escapes. Code has none, so it stays as it is.
func Unescape(body string) string {
	var out strings.Builder
	for {
		at := escapeOrFence.FindStringIndex(body)
		if at == nil {
			return out.String() + body
		}
		found, rest := body[at[0]:at[1]], body[at[1]:]
		out.WriteString(body[:at[0]])
		if found[0] == '\\' {
			out.WriteString(found[1:])
			body = rest
			continue
		}
		end := codeEnd(rest, len(found))
		out.WriteString(found + rest[:end])
		body = rest[end:]
	}
}

// codeEnd returns the index after the first run of exactly n backticks, or 0.
func codeEnd(text string, n int) int {
	for end := 0; ; {
		at := backtickRun.FindStringIndex(text[end:])
		if at == nil {
			return 0
		}
		end += at[1]
		if at[1]-at[0] == n {
			return end
		}
	}
}
