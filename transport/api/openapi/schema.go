package openapi

import (
	"encoding"
	"encoding/json"
	"path"
	"reflect"
	"strings"
	"time"

	"signalbox/transport/api/bind"
)

// SchemaPrefix begins a reference to a named schema.
const SchemaPrefix = "#/components/schemas/"

// Use is where a type occurs. A response always has the fields that it does not omit; a request needs only the required ones.
type Use string

// The uses. Their values tell apart the schemas of a type that has several.
const (
	InResponse       Use = ""
	InRequest        Use = "Input"
	InLenientRequest Use = "LenientInput"
)

// Schemas derives schemas and collects those of named structs.
type Schemas struct {
	Named map[string]*Schema
	names map[usedType]string
}

type usedType struct {
	t   reflect.Type
	use Use
}

// NewSchemas returns an empty collection.
func NewSchemas() *Schemas {
	return &Schemas{Named: map[string]*Schema{}, names: map[usedType]string{}}
}

// Binary is the schema of a file.
func Binary() *Schema { return &Schema{Type: "string", Format: "binary"} }

// Of returns the schema of a type.
func (c *Schemas) Of(t reflect.Type, use Use) *Schema { return c.of(t, use, bind.Rules{}) }

// OfField returns the schema of a field with its rules and description.
func (c *Schemas) OfField(f bind.Field, use Use) *Schema {
	t := f.Type
	if use != InResponse || f.Omittable {
		t = bind.Elem(t) // a nil pointer is absent, not null
	}
	s := c.of(t, use, f.Stated)
	if f.Stated.Nullable || bind.IsNullable(f.Type) {
		s = orNull(s)
	}
	s.Description = f.Doc
	if f.Stated.Bytes > 0 {
		s.Extra = map[string]any{"x-max-bytes": f.Stated.Bytes}
	}
	if f.Stated.EachBytes > 0 {
		s.Items.Extra = map[string]any{"x-max-bytes": f.Stated.EachBytes}
	}
	return s
}

func (c *Schemas) of(t reflect.Type, use Use, r bind.Rules) *Schema {
	zero := reflect.Zero(t)
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return orNull(c.of(t.Elem(), use, r))
	case t.ConvertibleTo(reflect.TypeFor[time.Time]()):
		return &Schema{Type: "string", Format: "date-time"}
	case kind == reflect.Interface, implements[json.Marshaler](t):
		return anyValue(r.Type)
	case kind == reflect.String, implements[encoding.TextMarshaler](t):
		return stringSchema(zero.Interface(), r)
	case kind == reflect.Bool:
		return &Schema{Type: "boolean"}
	case zero.CanFloat():
		return &Schema{Type: "number", Minimum: convert[float64](r.Min), Maximum: convert[float64](r.Max)}
	case zero.CanInt(), zero.CanUint():
		s := &Schema{Type: "integer", Format: "int64", Minimum: convert[float64](r.Min), Maximum: convert[float64](r.Max)}
		if kind == reflect.Int && use != InResponse {
			s.Format = "int32"
		}
		return s
	case t == reflect.TypeFor[[]byte]():
		return Binary()
	case kind == reflect.Slice, kind == reflect.Array:
		return &Schema{Type: "array", Items: c.of(t.Elem(), use, r.OfItems()), MinItems: convert[int](r.Min), MaxItems: convert[int](r.Max)}
	case kind == reflect.Map:
		return &Schema{Type: "object", AdditionalProperties: c.Of(t.Elem(), use)}
	case t.Name() == "":
		return c.object(t, use)
	}
	return c.reference(t, use)
}

// anyValue has a title because the empty schema is written as true, which several client generators refuse.
func anyValue(jsonType string) *Schema {
	switch jsonType {
	case "":
		return &Schema{Title: "Any JSON value"}
	case "array":
		return &Schema{Type: jsonType, Items: anyValue("")}
	}
	return &Schema{Type: jsonType}
}

func stringSchema(zero any, r bind.Rules) *Schema {
	s := &Schema{Type: "string", MinLength: convert[int](r.Min), MaxLength: convert[int](r.Max)}
	if f, ok := zero.(bind.Formatted); ok {
		s.Format = f.Format()
	}
	for _, value := range r.Enum {
		s.Enum = append(s.Enum, value)
	}
	return s
}

func (c *Schemas) reference(t reflect.Type, use Use) *Schema {
	name, ok := c.names[usedType{t, use}]
	if !ok {
		if name = nameOf(t.PkgPath() + "." + t.Name()); c.Named[name] != nil {
			name += string(use)
		}
		if c.Named[name] != nil {
			panic("two types have the schema name " + name)
		}
		c.names[usedType{t, use}], c.Named[name] = name, &Schema{} // before its fields, which may refer to it
		c.Named[name] = c.object(t, use)
	}
	return &Schema{Ref: SchemaPrefix + name}
}

// nameOf turns shape.Task into Task, shape.Page[shape.Task] into TaskPage, and a domain's job.Summary into JobSummary.
func nameOf(qualified string) string {
	if generic, argument, ok := strings.Cut(qualified, "["); ok {
		return nameOf(strings.TrimSuffix(argument, "]")) + nameOf(generic)
	}
	pkg, name, _ := strings.Cut(path.Base(qualified), ".")
	if strings.HasPrefix(qualified, "signalbox/transport") {
		pkg = ""
	}
	return capitalized(pkg) + capitalized(name)
}

func capitalized(s string) string { return strings.ToUpper(s[:min(1, len(s))]) + s[min(1, len(s)):] }

func (c *Schemas) object(t reflect.Type, use Use) *Schema {
	s := &Schema{Type: "object", Properties: map[string]*Schema{}}
	for _, f := range bind.Fields(t) {
		s.Properties[f.Name] = c.OfField(f, use)
		s.PropertyOrder = append(s.PropertyOrder, f.Name)
		if use == InResponse && !f.Omittable || use != InResponse && f.Stated.Required {
			s.Required = append(s.Required, f.Name)
		}
	}
	if use == InRequest {
		s.AdditionalProperties = &Schema{Not: &Schema{}}
	}
	return s
}

func orNull(s *Schema) *Schema {
	if s.Ref != "" || s.Enum != nil {
		return &Schema{AnyOf: []*Schema{s, {Type: "null"}}}
	}
	if s.Type != "" {
		s.Type, s.Types = "", []string{s.Type, "null"}
	}
	return s
}

func implements[I any](t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[I]())
}

func convert[T int | float64](n *int64) *T {
	if n == nil {
		return nil
	}
	return new(T(*n))
}
