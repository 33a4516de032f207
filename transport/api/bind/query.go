package bind

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"

	"signalbox/appliance/kit/input"
)

// Query fills the struct that into points at from a URL's parameters. Unknown ones are ignored, since proxies and caches add their own.
func Query(values url.Values, into any) *Result {
	r := &Result{Given: slices.Sorted(maps.Keys(values))}
	dst := reflect.ValueOf(into).Elem()
	fields := Fields(dst.Type())
	for _, name := range r.Given {
		if !known(fields, name) {
			r.unknown("", name, true)
		}
	}
	for _, f := range fields {
		parse := func(dst reflect.Value) string { return f.parse(dst, values[f.Name]) }
		if len(values[f.Name]) == 0 {
			if f.check.Required {
				r.Bad(f.Name, "is required")
			}
		} else if broken := assign(dst.FieldByIndex(f.index), parse); broken != "" {
			r.Bad(f.Name, "%s", broken)
		}
	}
	return r
}

// parse returns the rule that a parameter breaks, or "". Only a []string takes more than the first of repeated values.
func (f *Field) parse(dst reflect.Value, values []string) string {
	switch s := values[0]; {
	case dst.Kind() == reflect.String:
		if err := input.Check(s); err != nil && f.check.Max != nil {
			return err.Error()
		}
		return f.setString(dst, s)
	case dst.CanInt():
		n, err := strconv.ParseInt(s, 10, 64)
		return f.setInt(dst, n, err == nil)
	case dst.Kind() == reflect.Bool:
		if !slices.Contains([]string{"true", "1", "false", "0"}, s) {
			return cmp.Or(f.typeMsg, "must be true or false")
		}
		dst.SetBool(s == "true" || s == "1")
	default:
		dst.Set(reflect.ValueOf(values))
	}
	return ""
}

// Values encodes a query struct, leaving out its zero fields. A pointer sends a zero or false.
func Values(query any) url.Values {
	out := url.Values{}
	src := reflect.Indirect(reflect.ValueOf(query))
	for _, f := range Fields(src.Type()) {
		v := src.FieldByIndex(f.index)
		if v.IsZero() {
			continue
		}
		if list, ok := v.Interface().([]string); ok {
			out[f.Name] = list
		} else {
			out.Set(f.Name, fmt.Sprint(reflect.Indirect(v).Interface()))
		}
	}
	return out
}
