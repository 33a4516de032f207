package valid

import (
	"errors"
	"math"
	"regexp"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/xattr"
)

// format checks one value. Its error names no field.
type format func(protoreflect.Value) *Error

// formatOf goes by a field's name, and else by its type.
func formatOf(fd protoreflect.FieldDescriptor) format {
	if f := lookUp(formats, fd); f != nil || fd.IsMap() {
		return f
	}
	switch name := string(fd.Name()); {
	case fd.Kind() == protoreflect.StringKind && (strings.HasSuffix(name, "sha256") || strings.HasSuffix(name, "_revision")):
		return hex(64)
	case fd.Kind() == protoreflect.DoubleKind:
		return rule("must be finite", func(v protoreflect.Value) bool { return !math.IsNaN(v.Float()) && !math.IsInf(v.Float(), 0) })
	case fd.Enum() != nil:
		return enum(fd)
	case fd.Message() == nil:
		return nil
	case fd.Message().FullName() == "google.protobuf.Timestamp":
		return clockTime
	case fd.Message().FullName() == "google.protobuf.Duration":
		return duration(0, day)
	}
	inner := rulesOf(fd.Message())
	return func(v protoreflect.Value) *Error { return inner.check(v.Message()) }
}

// lookUp prefers the entry for "Message.field" to that for "field".
func lookUp[T any](table map[string]T, fd protoreflect.FieldDescriptor) T {
	if own, ok := table[string(fd.Parent().Name()+"."+fd.Name())]; ok {
		return own
	}
	return table[string(fd.Name())]
}

func rule(text string, holds func(protoreflect.Value) bool, args ...any) format {
	return func(v protoreflect.Value) *Error {
		if !holds(v) {
			return broken(text, args...)
		}
		return nil
	}
}

func both(first, second format) format {
	return func(v protoreflect.Value) *Error {
		if err := first(v); err != nil {
			return err
		}
		return second(v)
	}
}

// enum accepts no zero, which only a list can hold.
func enum(fd protoreflect.FieldDescriptor) format {
	return func(v protoreflect.Value) *Error {
		if v.Enum() == 0 || fd.Enum().Values().ByNumber(v.Enum()) == nil {
			return unsupported("is a value that this version does not know")
		}
		return nil
	}
}

var uuidPattern = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// IsUUID reports whether s is a UUID as the protocol writes it: 36 characters, lowercase, hyphenated, not the nil UUID.
func IsUUID(s string) bool { return uuidPattern.MatchString(s) && strings.Trim(s, "0-") != "" }

func isHex(s string) bool { return strings.Trim(s, "0123456789abcdef") == "" }

func hex(digits int) format {
	return rule("must be %d lowercase hex digits", func(v protoreflect.Value) bool { return len(v.String()) == digits && isHex(v.String()) }, digits)
}

func size(least, most int) format {
	return rule("must have %d to %d bytes", func(v protoreflect.Value) bool { return len(v.String()) >= least && len(v.String()) <= most }, least, most)
}

func within(least, most uint64) format {
	return rule("must be %d to %d", func(v protoreflect.Value) bool { return v.Uint() >= least && v.Uint() <= most }, least, most)
}

const day = 24 * time.Hour

func duration(least, most time.Duration) format {
	return rule("must be a duration from %v to %v", func(v protoreflect.Value) bool {
		d := v.Message().Interface().(*durationpb.Duration)
		return d.IsValid() && d.AsDuration() >= least && d.AsDuration() <= most
	}, least, most)
}

func timestamp(v protoreflect.Value) *timestamppb.Timestamp {
	return v.Message().Interface().(*timestamppb.Timestamp)
}

// pathBy has the rules of archive 7.4.
func pathBy(check func(string) error) format {
	return func(v protoreflect.Value) *Error {
		if e, ok := errors.AsType[*pathrule.Error](check(v.String())); ok {
			return &Error{Code: e.Code, Rule: e.Rule}
		}
		return nil
	}
}

func checkComponent(name string) error {
	if strings.Contains(name, "/") {
		return &pathrule.Error{Code: pathUnsafe, Rule: "must be one path component"}
	}
	return pathrule.Check(name)
}

var (
	capabilityPattern = regexp.MustCompile(`^[a-z0-9_]+(\.[a-z0-9_]+)*$`)

	uuid    = rule("must be a lowercase UUID, not the nil UUID", func(v protoreflect.Value) bool { return IsUUID(v.String()) })
	counter = within(0, MaxCounter)
	text    = size(0, MaxDetailValue)
	mode    = within(0, 0o7777)
	// spelled is the path of a file that may belong to a plain tree.
	spelled   = pathBy(pathrule.CheckSpelled)
	printable = rule("must not have control characters", func(v protoreflect.Value) bool { return !strings.ContainsFunc(v.String(), unicode.IsControl) })
	amount    = rule("must be finite and not negative", func(v protoreflect.Value) bool { return v.Float() >= 0 && !math.IsInf(v.Float(), 0) })
	clockTime = rule("must be a time from 2000-01-01 to 9999-12-31", func(v protoreflect.Value) bool {
		return timestamp(v).IsValid() && timestamp(v).Seconds >= archive.EarliestClock
	})
	// fileTime is whatever somebody gave a file, so a clock's range does not apply.
	fileTime   = rule("must be a time from 0001-01-01 to 9999-12-31", func(v protoreflect.Value) bool { return timestamp(v).IsValid() })
	capability = both(size(1, 64), rule("must be lowercase words of a-z, 0-9 and _ joined by dots", func(v protoreflect.Value) bool {
		return capabilityPattern.MatchString(v.String())
	}))
	xattrs = rule("must be names of 1 to 255 bytes, each with a value of at most 65536", func(v protoreflect.Value) bool {
		_, ok := xattr.Decode(v.Bytes())
		return ok
	})
	xattrDigests = rule("must be 16 lowercase hex digits for each attribute", func(v protoreflect.Value) bool {
		return len(v.String())%16 == 0 && isHex(v.String())
	})
	utcOffset = rule("must be +HH:MM or -HH:MM", func(v protoreflect.Value) bool {
		_, ok := archive.Zone(v.String())
		return ok
	})
)
