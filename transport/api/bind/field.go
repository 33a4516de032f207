// Package bind decodes and validates the bodies and queries of API requests. The same struct tags give the OpenAPI schema and
// the body limit of a route:
//
//	json     the name, in a body or a query
//	check    rules that this package enforces: required, min=N, max=N, enum=a|b
//	limit    rules that the handler or its service enforces: the same, and bytes=N, each=N, eachbytes=N, type=object|array
//	         (of raw JSON), nullable (a list or map of a response that can be null), triggers (an enum of those of rules)
//	msg      replaces the message for a broken check
//	typemsg  replaces the message for a value of the wrong type
//	doc      a description
//
// min and max bound a number, the characters of a string or the items of a list. each bounds the characters of a list's strings,
// eachbytes their bytes; bytes bounds a string or a whole JSON value. A raw value without such a bound has reserve=N, its share
// of the body limit in bytes. An int has 32 bits. Null counts as absent, except in a Nullable.
// Problems are reported in the order of the fields, after unknown fields.
package bind

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/trigger"
)

// Enum is a string type that accepts only certain values.
type Enum interface{ Values() []string }

// Checker is a type with a rule of its own. The error completes "field: ", as in "must be a UUID".
type Checker interface{ Check() error }

// Formatted is a string type with a format of JSON Schema.
type Formatted interface{ Format() string }

// Rules are the contents of a check or limit tag.
type Rules struct {
	Required    bool
	Min, Max    *int64
	Bytes, Each int64
	EachBytes   int64
	Reserve     int64
	Enum        []string
	Type        string
	Nullable    bool
}

// OfItems are the rules for each item of a list.
func (r Rules) OfItems() Rules {
	return Rules{Max: optional.Of(r.Each), Bytes: r.EachBytes, Enum: r.Enum, Type: r.Type}
}

func (r Rules) admits(n int64) bool {
	return (r.Min == nil || n >= *r.Min) && (r.Max == nil || n <= *r.Max)
}

// Field is one JSON member of a struct.
type Field struct {
	Name      string
	Type      reflect.Type
	Doc       string
	Omittable bool  // the encoder may leave it out
	Stated    Rules // what a client must observe: check and limit together

	index        []int
	check        Rules
	msg, typeMsg string
}

var fieldCache sync.Map

// Fields lists the members of a struct, including those of embedded structs. It panics on a malformed tag.
func Fields(t reflect.Type) []Field {
	if cached, ok := fieldCache.Load(t); ok {
		return cached.([]Field)
	}
	var fields []Field
	depth := map[string]int{}
	all := collect(t, nil, false)
	for _, f := range all {
		depth[f.Name] = min(cmp.Or(depth[f.Name], len(f.index)), len(f.index))
	}
	for _, f := range all {
		if len(f.index) == depth[f.Name] { // as in encoding/json, an outer field hides an embedded one
			fields = append(fields, f)
		}
	}
	fieldCache.Store(t, fields)
	return fields
}

func collect(t reflect.Type, outer []int, omittable bool) (fields []Field) {
	for sf := range t.Fields() {
		name, options, _ := strings.Cut(sf.Tag.Get("json"), ",")
		index := append(outer[:len(outer):len(outer)], sf.Index...)
		switch {
		case name == "-":
		case sf.Anonymous && name == "":
			fields = append(fields, collect(Elem(sf.Type), index, omittable || sf.Type.Kind() == reflect.Pointer)...)
		case sf.IsExported():
			fields = append(fields, Field{
				Name: cmp.Or(name, sf.Name), Type: sf.Type, Doc: sf.Tag.Get("doc"), index: index,
				Omittable: omittable || strings.Contains(options, "omit"),
				Stated:    parseRules(sf, "check", "limit"), check: parseRules(sf, "check"),
				msg: sf.Tag.Get("msg"), typeMsg: sf.Tag.Get("typemsg"),
			})
		}
	}
	return fields
}

func parseRules(sf reflect.StructField, tags ...string) (r Rules) {
	t := Elem(sf.Type)
	if t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if e, ok := reflect.Zero(t).Interface().(Enum); ok {
		r.Enum = e.Values()
	}
	for _, tag := range tags {
		for rule := range strings.SplitSeq(sf.Tag.Get(tag), ",") {
			key, value, _ := strings.Cut(rule, "=")
			n, err := strconv.ParseInt(value, 10, 64)
			switch {
			case rule == "":
			case rule == "required":
				r.Required = true
			case rule == "nullable":
				r.Nullable = true
			case key == "type" && tag == "limit":
				r.Type = value
			case key == "triggers" && tag == "limit":
				r.Enum = trigger.Names()
			case key == "enum":
				r.Enum = strings.Split(value, "|")
			case key == "min" && err == nil:
				r.Min = &n
			case key == "max" && err == nil:
				r.Max = &n
			case key == "bytes" && err == nil && tag == "limit":
				r.Bytes = n
			case key == "each" && err == nil && tag == "limit":
				r.Each = n
			case key == "eachbytes" && err == nil && tag == "limit":
				r.EachBytes = n
			case key == "reserve" && err == nil && tag == "limit":
				r.Reserve = n
			default:
				panic(fmt.Sprintf("field %s: unknown rule %q in its %s tag", sf.Name, rule, tag))
			}
		}
	}
	return r
}

// Elem is the type behind pointers and Nullable.
func Elem(t reflect.Type) reflect.Type {
	switch {
	case t.Kind() == reflect.Pointer:
		return Elem(t.Elem())
	case IsNullable(t):
		return Elem(t.Field(1).Type)
	}
	return t
}

// Nullable is a field for which null differs from absence. Its json tag needs omitzero.
type Nullable[T any] struct {
	Set   bool
	Value *T // nil for null
}

// Set returns a field that is present: null if v is nil.
func Set[T any](v *T) Nullable[T] { return Nullable[T]{Set: true, Value: v} }

func (Nullable[T]) nullable() {}

// MarshalJSON writes the value or null.
func (n Nullable[T]) MarshalJSON() ([]byte, error) {
	var out strings.Builder
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	err := enc.Encode(n.Value)
	return []byte(out.String()), err
}

// UnmarshalJSON marks the field as present.
func (n *Nullable[T]) UnmarshalJSON(b []byte) error {
	n.Set = true
	return json.Unmarshal(b, &n.Value)
}

// IsNullable reports whether t is a Nullable.
func IsNullable(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[interface{ nullable() }]())
}

// IsRaw reports whether t holds any JSON value as it was sent.
func IsRaw(t reflect.Type) bool { return t == reflect.TypeFor[json.RawMessage]() }
