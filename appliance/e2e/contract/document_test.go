package contract

import (
	"cmp"
	"strings"
	"sync"
	"testing"

	"signalbox/transport/api"
	"signalbox/transport/api/openapi"
)

var document = sync.OnceValue(api.OpenAPI)

// operation finds the route in the OpenAPI document, which has other names for the parameters of a path.
func (r route) operation(t *testing.T) *openapi.Operation {
	t.Helper()
	method, path, _ := r.split()
	for documented, methods := range document().Paths {
		op := methods[strings.ToLower(method)]
		if op != nil && placeholder.ReplaceAllString(documented, "*") == placeholder.ReplaceAllString(path, "*") {
			return op
		}
	}
	t.Fatalf("%s is not in the OpenAPI document", r.request)
	return nil
}

func TestEveryOperationWithInputHasARow(t *testing.T) {
	hasBody, hasQuery := map[string]bool{}, map[string]bool{}
	hasQuery["testStream"] = true // package doctorapi serves and tests it
	for _, a := range areas {
		for _, r := range a.routes {
			id := r.operation(t).ID
			hasBody[id], hasQuery[id] = hasBody[id] || r.body != "", hasQuery[id] || r.query != ""
		}
	}
	for path, methods := range document().Paths {
		for method, op := range methods {
			if op.RequestBody != nil && !hasBody[op.ID] {
				t.Errorf("%s %s needs a row with a body", method, path)
			}
			for _, p := range op.Parameters {
				if p.In == "query" && !hasQuery[op.ID] {
					t.Errorf("%s %s needs a row with the parameter %s", method, path, p.Name)
				}
			}
		}
	}
}

// field is a value in a body. Its path is written as in route.fields.
type field struct {
	path string
	*openapi.Schema
}

// newField follows references and drops the alternative null.
func newField(path string, s *openapi.Schema) field {
	if s.AnyOf != nil {
		return newField(path, s.AnyOf[0])
	}
	if s.Ref != "" {
		return newField(path, document().Components.Schemas[strings.TrimPrefix(s.Ref, openapi.SchemaPrefix)])
	}
	return field{strings.TrimPrefix(path, "."), s}
}

func (f field) is(jsonType string) bool {
	return f.Type == jsonType || f.Types != nil && f.Types[0] == jsonType
}
func (f field) item() field              { return newField(f.path+".0", f.Items) }
func (f field) member(name string) field { return newField(f.path+"."+name, f.Properties[name]) }

func (f field) maxBytes() int {
	n, _ := f.Extra["x-max-bytes"].(int64)
	return int(n)
}

// all lists the field and then everything inside it.
func (f field) all() []field {
	fields := []field{f}
	if f.MaxItems != nil && *f.MaxItems > 0 {
		fields = append(fields, f.item().all()...)
	}
	for _, name := range f.PropertyOrder {
		fields = append(fields, f.member(name).all()...)
	}
	return fields
}

// limit is one bound of a field's length or value.
type limit struct {
	field
	n, beyond int64
}

func (l limit) isMax() bool { return l.beyond > l.n }

func (f field) limits() (limits []limit) {
	add := func(n, step int64) { limits = append(limits, limit{f, n, n + step}) }
	if n := cmp.Or(f.MinLength, f.MinItems); n != nil && *n > 0 {
		add(int64(*n), -1)
	}
	if f.Minimum != nil {
		add(int64(*f.Minimum), -1)
	}
	if n := cmp.Or(f.MaxLength, f.MaxItems); n != nil {
		add(int64(*n), 1)
	}
	if f.Maximum != nil {
		add(int64(*f.Maximum), 1)
	}
	if n := f.maxBytes(); n > 0 {
		add(int64(n), 1)
	}
	return limits
}
