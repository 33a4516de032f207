package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
)

// errDuration is what is said of every duration that cannot be read.
var errDuration = errors.New("write a duration with its unit, such as 30s, 5m, 12h or 2d")

// ParseDuration reads a duration that is not negative.
func ParseDuration(text string) (time.Duration, error) {
	d, err := input.Duration(text)
	switch {
	case err != nil:
		return 0, errDuration
	case d < 0:
		return 0, errors.New("must not be negative")
	}
	return d, nil
}

// durationFlag is a flag whose value is a duration.
type durationFlag struct{ into *time.Duration }

// DurationVar defines a duration flag. Every one of the command line is made by it, so that all take and refuse the same.
func DurationVar(fs *pflag.FlagSet, into *time.Duration, name string, value time.Duration, usage string) {
	*into = value
	fs.Var(&durationFlag{into}, name, usage)
}

func (f *durationFlag) String() string {
	if f.into == nil || *f.into == 0 {
		return "0" // not shown as a default
	}
	return human.Duration(*f.into)
}

func (f *durationFlag) Type() string { return "duration" }

func (f *durationFlag) Set(text string) error {
	d, err := ParseDuration(text)
	if err == nil {
		*f.into = d
	}
	return err
}

// ParseTime reads the value of a flag that is one moment.
func ParseTime(flag, text string) (time.Time, error) {
	t, err := input.Time(text)
	if err != nil {
		return time.Time{}, Usagef("%s: %q: %w", flag, text, err)
	}
	return t, nil
}

// TimeBound reads --since or --until, a time or a duration before now, and writes it for the server. "" stays "".
func TimeBound(flag, text string, now time.Time) (string, error) {
	if text == "" {
		return "", nil
	}
	if d, err := ParseDuration(text); err == nil {
		return now.Add(-d).UTC().Format(time.RFC3339Nano), nil
	}
	if t, err := input.Time(text); err == nil {
		return t.Format(time.RFC3339Nano), nil
	}
	return "", Usagef("%s: %q: write a duration back from now with its unit, such as 90s, 15m, 2h or 7d, or an ISO 8601 time, "+
		"such as 2027-06-01T06:00Z", flag, text)
}

// WordFlagError says which flag cannot be read, with which value and why, without Go's words for it.
func WordFlagError(err error) error {
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return err
	}
	flag, why := invalid.GetFlag(), invalid.Unwrap()
	switch flag.Value.Type() {
	case "int", "int64", "uint64":
		why = errors.New("must be a whole number")
	case "float64":
		why = errors.New("must be a number")
	case "bool":
		why = errors.New("must be true or false")
	}
	return fmt.Errorf("--%s: %q: %w", flag.Name, invalid.GetValue(), why)
}
