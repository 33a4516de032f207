package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
)

// Duration is a length of time written with its unit ("60s", "1h30m", "2d").
type Duration time.Duration

// Std returns the duration as the standard library's type.
func (d Duration) Std() time.Duration { return time.Duration(d) }

// String writes the duration without trailing zero units: "1m", not "1m0s".
func (d Duration) String() string { return human.Duration(d.Std()) }

// MarshalText writes what UnmarshalText reads.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText reads a duration; a bare number has no unit and is refused.
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := input.Duration(string(text))
	if err != nil {
		return fmt.Errorf("must be a duration with a unit, such as \"60s\" or \"1h30m\", got %q", text)
	}
	*d = Duration(v)
	return nil
}

// SetTOML reads a decoded TOML value. Of numbers it takes only 0, which needs no unit.
func (d *Duration) SetTOML(value any) error {
	if value == int64(0) {
		value = "0"
	}
	text, ok := value.(string)
	if !ok {
		return typeError(`a duration string such as "60s"`, value)
	}
	return d.UnmarshalText([]byte(text))
}

// Size is a number of bytes, written as a number or with a unit: "8KiB", "1MiB", "32MB".
type Size int64

// Binary units.
const (
	KiB Size = 1 << 10
	MiB Size = 1 << 20
	GiB Size = 1 << 30
)

// sizeUnits are those that String writes.
var sizeUnits = []struct {
	suffix string
	size   Size
}{{"GiB", GiB}, {"GB", 1e9}, {"MiB", MiB}, {"MB", 1e6}, {"KiB", KiB}}

// Bytes returns the size as a plain number of bytes.
func (s Size) Bytes() int64 { return int64(s) }

// String writes the size with the largest unit that divides it.
func (s Size) String() string {
	for _, unit := range sizeUnits {
		if s != 0 && s%unit.size == 0 {
			return strconv.FormatInt(int64(s/unit.size), 10) + unit.suffix
		}
	}
	return strconv.FormatInt(int64(s), 10)
}

// MarshalText writes what UnmarshalText reads.
func (s Size) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads what input.Size does.
func (s *Size) UnmarshalText(text []byte) error {
	n, err := input.Size(string(text))
	if err != nil {
		return fmt.Errorf("%w, got %q", err, text)
	}
	*s = Size(n)
	return nil
}

// LogLevel is the lowest level that is written.
type LogLevel string

// The log levels.
const (
	LevelTrace LogLevel = "trace"
	LevelDebug LogLevel = "debug"
	LevelInfo  LogLevel = "info"
	LevelWarn  LogLevel = "warn"
	LevelError LogLevel = "error"
)

// LogLevels lists the levels from the most to the least talkative.
func LogLevels() []LogLevel {
	return []LogLevel{LevelTrace, LevelDebug, LevelInfo, LevelWarn, LevelError}
}

// UnmarshalText accepts one of LogLevels in any case.
func (l *LogLevel) UnmarshalText(text []byte) error { return parseEnum(l, text, LogLevels()) }

// LogFormat is the form of log lines.
type LogFormat string

// The log formats.
const (
	FormatAuto LogFormat = "auto"
	FormatText LogFormat = "text"
	FormatJSON LogFormat = "json"
)

// LogFormats lists the formats.
func LogFormats() []LogFormat { return []LogFormat{FormatAuto, FormatText, FormatJSON} }

// UnmarshalText accepts one of LogFormats in any case.
func (f *LogFormat) UnmarshalText(text []byte) error { return parseEnum(f, text, LogFormats()) }

func parseEnum[T ~string](p *T, text []byte, choices []T) error {
	if v := T(strings.ToLower(string(text))); slices.Contains(choices, v) {
		*p = v
		return nil
	}
	return fmt.Errorf("must be one of %s, got %q", joinChoices(choices), text)
}

func joinChoices[T ~string](choices []T) string {
	out := make([]string, len(choices))
	for i, c := range choices {
		out[i] = string(c)
	}
	return strings.Join(out, ", ")
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "1", "yes", "on":
		return true, nil
	case "false", "0", "no", "off":
		return false, nil
	}
	return false, fmt.Errorf("must be true or false, got %q", text)
}
