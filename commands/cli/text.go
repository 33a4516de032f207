package cli

import (
	"cmp"
	"fmt"
	"strings"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/printable"
	"signalbox/transport/api/agentenv"
)

// ShellQuote quotes s for a shell, if it needs that.
func ShellQuote(s string) string { return agentenv.Quote(s) }

// PrincipalText says who did something. The id stays, since names are not unique.
func PrincipalText(id string, name *string) string {
	if name == nil {
		return id
	}
	return OneLine(*name) + " (" + id + ")"
}

// OneLine makes text from a peer safe to print in a table cell: control characters, which could move the cursor or set
// colours on the reader's terminal, and those that turn the direction of what follows, which could make a name read as
// another one, become spaces or question marks.
func OneLine(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t' || r == '\r' || r == '\u2028' || r == '\u2029': // the last two separate lines and paragraphs
			return ' '
		case printable.Rune(r) != r:
			return '?'
		}
		return r
	}, s)
}

// Printable is OneLine that keeps line breaks and tabs.
func Printable(s string) string {
	lines := strings.Split(strings.ReplaceAll(s, "\r\n", "\n"), "\n")
	for i, line := range lines {
		lines[i] = OneLine(line)
	}
	return strings.Join(lines, "\n")
}

// Dash shows "-" for an empty cell so that columns stay countable in pipes.
func Dash(s string) string { return cmp.Or(s, "-") }

// ShortID is the part of an id that people read. It is enough for any command that takes an id.
func ShortID(id string) string { return human.ShortID(id) }

// Pad fills a cell of a stream line, whose columns cannot be measured ahead.
func Pad(s string, width int) string { return fmt.Sprintf("%-*s", width, s) }

// Itoa formats an integer in decimal.
func Itoa[N int | int64 | uint32 | uint64](n N) string { return fmt.Sprint(n) }

// Number shows an optional count, "-" when unknown.
func Number(n *int64) string {
	if n == nil {
		return "-"
	}
	return Itoa(*n)
}

// Text is the string behind an optional field, "" when absent.
func Text(s *string) string { return optional.Value(s) }

// YesNo formats a boolean for a table.
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// JSONText is the text of a JSON value, "" for null.
func JSONText(raw []byte) string {
	if string(raw) == "null" {
		return ""
	}
	return string(raw)
}

// OrNull makes an empty string marshal as null.
func OrNull(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// EnabledText formats a switch for a table.
func EnabledText(enabled bool) string {
	if enabled {
		return "enabled"
	}
	return "disabled"
}

// BytesText formats a size, in GiB at most.
func BytesText(n int64) string { return human.SizeUpTo(n, 1<<30) }
