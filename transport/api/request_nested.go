package api

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"

	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/bind"
)

// maxImportProblems keeps the response to a thoroughly wrong file small.
const maxImportProblems = 50

// withParsed calls use with a raw field of a body, which is null if it was absent. The value is valid only during the call.
func (k *checks) withParsed(field json.RawMessage, use func(rawjson.Value)) {
	if field == nil {
		field = json.RawMessage("null")
	}
	doc, err := rawjson.Parse(field)
	if err != nil {
		k.unreadable = err
		return
	}
	defer doc.Release()
	use(doc.Root())
}

// entries yields the items of an imported list with their names, such as rules[3].
func (k *checks) entries(name string, list rawjson.Value, limit int) iter.Seq2[string, rawjson.Value] {
	return func(yield func(string, rawjson.Value) bool) {
		if list.Kind() != rawjson.Array || list.Len() > limit {
			k.Bad(name, "must be a list of at most %d objects", limit)
			return
		}
		for i, item := range list.Each() {
			if !yield(fmt.Sprintf("%s[%d]", name, i), item) || len(k.Problems) > maxImportProblems {
				return
			}
		}
	}
}

// requireObject adds a problem unless the value is an object.
func (k *checks) requireObject(name string, v rawjson.Value) bool {
	if v.Kind() != rawjson.Object {
		k.Bad(name, "must be an object")
	}
	return v.Kind() == rawjson.Object
}

// addNested adds the problems of an object inside the body.
func (k *checks) addNested(name string, found *bind.Result) {
	for _, p := range found.Problems {
		k.Bad(name+"."+p.Field, "%s", p.Rule)
	}
}

// unknownFieldsOf names the problems that are about no field of T.
func unknownFieldsOf[T any](r *bind.Result) (names []string) {
	for _, p := range r.Problems {
		if !slices.ContainsFunc(bind.Fields(typeOf[T]()), func(f bind.Field) bool { return f.Name == p.Field }) {
			names = append(names, p.Field)
		}
	}
	return names
}
