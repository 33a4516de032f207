package bind

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/appliance/kit/optional"
)

// These bounds keep the response to a hostile request small.
const (
	maxUnknown  = 20
	maxProblems = 50
	maxNameLen  = 64
)

// Problem is a field that broke a rule. Nested fields are named like "rule.on[0].daemon".
type Problem struct{ Field, Rule string }

// Result is what decoding found.
type Result struct {
	Problems []Problem
	Given    []string // top-level names in the request, including nulls and unknown ones
	Ignored  []string // unknown names; ends with "..." if there were more than 20
}

// Bad adds a problem.
func (r *Result) Bad(field, format string, args ...any) {
	r.Problems = append(r.Problems, Problem{field, fmt.Sprintf(format, args...)})
}

// Has reports whether the request named a top-level field, even as null.
func (r *Result) Has(name string) bool { return slices.Contains(r.Given, name) }

func (r *Result) unknown(prefix, name string, lenient bool) {
	name = fmt.Sprintf("%s%.*s", prefix, maxNameLen, name)
	switch {
	case !lenient:
		if len(r.Problems) < maxUnknown {
			r.Bad(name, "is not a field of this request")
		}
	case len(r.Ignored) < maxUnknown:
		r.Ignored = append(r.Ignored, name)
	case len(r.Ignored) == maxUnknown:
		r.Ignored = append(r.Ignored, "...")
	}
}

func known(fields []Field, name string) bool {
	return slices.ContainsFunc(fields, func(f Field) bool { return f.Name == name })
}

// The setters below return the rule that the value breaks, or "".

func (f *Field) setString(dst reflect.Value, s string) string {
	switch c := f.check; {
	case c.Enum != nil && !slices.Contains(c.Enum, s):
		return cmp.Or(f.msg, "must be one of "+strings.Join(c.Enum, ", "))
	case c.admits(int64(utf8.RuneCountInString(s))):
		dst.SetString(s)
		return ""
	case c.Max == nil:
		return cmp.Or(f.msg, fmt.Sprintf("must have at least %d characters", *c.Min))
	default:
		return cmp.Or(f.msg, fmt.Sprintf("must have %d to %d characters", optional.Value(c.Min), *c.Max))
	}
}

func (f *Field) setInt(dst reflect.Value, n int64, isInt bool) string {
	switch {
	case !isInt || dst.OverflowInt(n) || dst.Kind() == reflect.Int && int64(int32(n)) != n:
		return cmp.Or(f.typeMsg, f.intRule())
	case !f.check.admits(n):
		return cmp.Or(f.msg, f.intRule())
	}
	dst.SetInt(n)
	return ""
}

func (f *Field) intRule() string {
	switch c := f.check; {
	case c.Min != nil && c.Max != nil:
		return fmt.Sprintf("must be an integer from %d to %d", *c.Min, *c.Max)
	case c.Min != nil:
		return fmt.Sprintf("must be an integer of at least %d", *c.Min)
	case c.Max != nil:
		return fmt.Sprintf("must be an integer of at most %d", *c.Max)
	}
	return "must be an integer"
}

// assign decodes into a new value and stores it only if it is valid, so that handlers never see a rejected one.
func assign(dst reflect.Value, decode func(reflect.Value) string) string {
	v := reflect.New(Elem(dst.Type()))
	if broken := decode(v.Elem()); broken != "" {
		return broken
	}
	if c, ok := v.Interface().(Checker); ok {
		if err := c.Check(); err != nil {
			return err.Error()
		}
	}
	if dst.Kind() != reflect.Pointer {
		v = v.Elem()
	}
	dst.Set(v)
	return ""
}
