package archive

import (
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/term"
)

// Word is a value of the schema as people and programs outside of the protocol read it: in lower case, without the prefix of
// its enum. It is "" for UNSPECIFIED and for a value that this version does not know.
func Word(e protoreflect.Enum) string { return EnumWord(e.Descriptor(), e.Number()) }

// EnumWord is Word of a number.
func EnumWord(d protoreflect.EnumDescriptor, n protoreflect.EnumNumber) string {
	v := d.Values().ByNumber(n)
	if v == nil || n == 0 {
		return ""
	}
	prefix := strings.TrimSuffix(string(d.Values().ByNumber(0).Name()), "UNSPECIFIED")
	return strings.ToLower(strings.TrimPrefix(string(v.Name()), prefix))
}

// Clip returns the longest prefix of s of at most n bytes that ends at a character, with bytes that are no UTF-8 replaced.
func Clip(s string, n int) string { return truncate.Bytes(strings.ToValidUTF8(s, "\uFFFD"), n) }

// TimeText is how far a time is from now: "2m5s ago", "in 7 days", "now"; "never" for the zero time.
func TimeText(at, now time.Time) string {
	if at.IsZero() {
		return "never"
	}
	d := now.Sub(at).Round(time.Second)
	switch {
	case d > 0:
		return human.RoundedSpan(d) + " ago"
	case d < 0:
		return "in " + human.RoundedSpan(-d)
	}
	return "now"
}

// TimePart is TimeText as a part of a sentence. A time in the past is marked with its age.
func TimePart(at, now time.Time) term.Part {
	p := term.Part{Text: TimeText(at, now)}
	if d := now.Sub(at).Round(time.Second); d > 0 && !at.IsZero() {
		p.Kind, p.Value = term.KindAge, d.String()
	}
	return p
}

// SincePart says since when a state has lasted: "since 2m5s ago".
func SincePart(at, now time.Time) term.Part {
	p := TimePart(at, now)
	if p.Text = "since " + p.Text; p.Kind != "" {
		p.Kind = term.KindSince
	}
	return p
}
