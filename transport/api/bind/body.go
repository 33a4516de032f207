package bind

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"signalbox/appliance/kit/rawjson"
)

// Body fills the struct that into points at from a JSON object. An unknown field is a problem unless lenient is set.
// Nothing in the struct refers to the document afterwards.
func Body(object rawjson.Value, into any, lenient bool) *Result {
	d := decoder{&Result{}, lenient}
	for key := range object.EachMember() {
		d.Given = append(d.Given, string(key))
	}
	d.object(object, reflect.ValueOf(into).Elem(), "")
	return d.Result
}

type decoder struct {
	*Result
	lenient bool
}

func (d decoder) object(object rawjson.Value, into reflect.Value, prefix string) {
	fields := Fields(into.Type())
	for key := range object.EachMember() {
		if !known(fields, string(key)) {
			d.unknown(prefix, string(key), d.lenient)
		}
	}
	for i := range fields {
		f := &fields[i]
		v, dst, name := object.Get(f.Name), into.FieldByIndex(f.index), prefix+f.Name
		if IsNullable(f.Type) {
			dst.Field(0).SetBool(v.Exists())
			dst = dst.Field(1)
		}
		if v.IsAbsent() {
			if f.check.Required {
				d.Bad(name, "is required")
			}
		} else if broken := d.value(f, v, dst, name); broken != "" {
			d.Bad(name, "%s", broken)
		}
	}
}

// value returns the rule that v breaks, or "". Problems inside an object are added under their own names.
func (d decoder) value(f *Field, v rawjson.Value, dst reflect.Value, name string) string {
	return assign(dst, func(dst reflect.Value) string {
		switch kind := dst.Kind(); {
		case IsRaw(dst.Type()):
			dst.SetBytes(bytes.Clone(v.Raw()))
		case kind == reflect.String:
			s, ok := v.Str()
			if !ok {
				return cmp.Or(f.typeMsg, "must be a string")
			}
			return f.setString(dst, s)
		case dst.CanInt():
			n, ok := v.Int64()
			return f.setInt(dst, n, ok)
		case kind == reflect.Float64:
			n, ok := v.Float64()
			if !ok {
				return cmp.Or(f.typeMsg, "must be a number")
			}
			dst.SetFloat(n)
		case kind == reflect.Bool:
			b, ok := v.Bool()
			if !ok {
				return cmp.Or(f.typeMsg, "must be true or false")
			}
			dst.SetBool(b)
		case kind == reflect.Slice:
			return d.list(f, v, dst, name)
		case kind == reflect.Struct:
			if v.Kind() != rawjson.Object {
				return cmp.Or(f.typeMsg, "must be an object")
			}
			d.object(v, dst, name+".")
		default:
			panic(fmt.Sprintf("field %s: cannot bind a %s", name, dst.Type()))
		}
		return ""
	})
}

// list reports a bad item under the name of the list, with msg if there is one. typemsg covers a wrong length too.
func (d decoder) list(f *Field, v rawjson.Value, dst reflect.Value, name string) string {
	noun := "objects"
	if item := reflect.Zero(dst.Type().Elem()); item.Kind() == reflect.String {
		noun = "strings"
	} else if item.CanInt() {
		noun = "integers"
	}
	if v.Kind() != rawjson.Array || !f.check.admits(int64(v.Len())) {
		if f.check.Max != nil {
			noun = fmt.Sprintf("at most %d %s", *f.check.Max, noun)
		}
		return cmp.Or(f.typeMsg, "must be a list of "+noun)
	}
	for _, e := range v.Each() {
		if noun == "strings" && e.Kind() != rawjson.String {
			return "must be a list of strings"
		}
	}
	dst.Set(reflect.MakeSlice(dst.Type(), 0, 0))
	item := &Field{check: f.check.OfItems()}
	for i, e := range v.Each() {
		dst.Grow(1)
		dst.SetLen(i + 1)
		if d.value(item, e, dst.Index(i), fmt.Sprintf("%s[%d]", name, i)) != "" {
			if format, ok := dst.Index(i).Interface().(Formatted); ok && format.Format() == "uuid" {
				noun = "UUIDs"
			}
			return cmp.Or(f.msg, "must be a list of "+cmp.Or(strings.Join(f.check.Enum, ", "), noun))
		}
		if len(d.Problems) > maxProblems {
			break
		}
	}
	return ""
}
