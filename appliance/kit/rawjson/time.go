package rawjson

import (
	"cmp"
	"errors"
	"regexp"
	"time"
)

// ErrTime is the class of every error of ParseTime.
var ErrTime = errors.New("not a timestamp of the form YYYY-MM-DDTHH:MM:SS[.fraction](Z|±HH:MM)")

// ParseTime reads an ISO 8601 instant (agents C.5): an upper-case Z or a numeric offset is required, up to nine
// fraction digits are allowed, and the date must exist. The result is in UTC.
func ParseTime(s string) (time.Time, error) {
	t, zoned, ok := parseTime(s)
	if !ok || !zoned {
		return time.Time{}, ErrTime
	}
	return t, nil
}

// ParseTimeOrUTC is ParseTime that reads a time without an offset as UTC, the rule for the occurred_at of events
// (agents D.4).
func ParseTimeOrUTC(s string) (time.Time, error) {
	t, _, ok := parseTime(s)
	if !ok {
		return time.Time{}, ErrTime
	}
	return t, nil
}

// timeForm is the protocol's grammar, which is narrower than what package time takes.
var timeForm = regexp.MustCompile(`^([\d-]{10}T\d\d:\d\d:\d\d(?:\.\d{1,9})?)(Z|([+-](?:[01]\d|2[0-3]))(?::?([0-5]\d))?)?$`)

func parseTime(s string) (t time.Time, zoned, ok bool) {
	m := timeForm.FindStringSubmatch(s)
	if m == nil {
		return time.Time{}, false, false
	}
	t, err := time.Parse(time.RFC3339, m[1]+cmp.Or(m[3], "+00")+":"+cmp.Or(m[4], "00"))
	return t.UTC(), m[2] != "", err == nil && t.Year() > 0
}

// AppendTime appends an instant as frames carry it: UTC, six fraction digits, or none when the microseconds are zero
// (agents C.5). Anything finer is cut off.
func AppendTime(dst []byte, t time.Time) []byte {
	t = t.UTC().Truncate(time.Microsecond)
	if t.Nanosecond() == 0 {
		return t.AppendFormat(dst, "2006-01-02T15:04:05Z")
	}
	return t.AppendFormat(dst, "2006-01-02T15:04:05.000000Z")
}

// Time reads a string value by ParseTime; ok is false for any other kind and for a bad timestamp.
func (v Value) Time() (t time.Time, ok bool) {
	s, ok := v.Str()
	if !ok {
		return time.Time{}, false
	}
	t, err := ParseTime(s)
	return t, err == nil
}

// FormatTime is AppendTime into a string.
func FormatTime(t time.Time) string { return string(AppendTime(nil, t)) }
