package contract

import (
	"maps"
	"net/url"
	"slices"
	"strings"
)

// probe is a route's valid request with one change.
type probe struct {
	field, name       string
	path, query, body string
}

type value struct{ name, text string }

// wrong has the wrong type for every field but those that take any JSON.
const wrong = "[[]]"

// Every field gets every value, so the tables need not state types.
var (
	bodyValues = append(literals(`null true false 0 -1 1 1.0 1.5 "" "x" "1" [] [1] ["x"] [null] [{}] {}`),
		value{"absent", ""}, value{"2^31-1", "2147483647"}, value{"2^31", "2147483648"}, value{"2^63", "9223372036854775808"},
		value{"id", `"` + unknownID + `"`}, value{"zero-id", `"` + zeroID + `"`}, value{"[id]", `["` + unknownID + `"]`},
		value{"long-text", `"` + strings.Repeat("x", 20_001) + `"`}, value{"long-list", `[` + strings.Repeat(`"",`, 10_000) + `""]`})
	queryValues = append(literals("x 0 -1 1 1.5 true false TRUE 5001 2020-01-02"),
		value{"empty", ""}, value{"2^31", "2147483648"}, value{"2^63", "9223372036854775808"}, value{"id", unknownID},
		value{"zero-id", zeroID}, value{"not-utf8", "\xff"}, value{"long-text", strings.Repeat("x", 5001)})
	wholeBodies = append(literals(`{} [] null "x" { {}{}`), value{"none", ""}, value{"not-utf8", "{\"a\":\"\xff\"}"})
)

func literals(texts string) (out []value) {
	for text := range strings.FieldsSeq(texts) {
		out = append(out, value{text, text})
	}
	return out
}

// with returns the JSON with the fields set to the text, or removed if that is empty.
func with(body, text string, fields ...string) string {
	root := decode(body)
	for _, field := range fields {
		root = mark(root, strings.Split(field, "."), text == "")
	}
	return strings.ReplaceAll(encode(root), `"<marked>"`, text)
}

func mark(node any, path []string, remove bool) any {
	if len(path) == 0 {
		return "<marked>"
	}
	if path[0] == "0" {
		list, _ := node.([]any)
		return []any{mark(append(list, nil)[0], path[1:], remove)}
	}
	object, ok := node.(map[string]any)
	if !ok {
		object = map[string]any{}
	}
	if object[path[0]] = mark(object[path[0]], path[1:], remove); remove && len(path) == 1 {
		delete(object, path[0])
	}
	return object
}

func fieldsOf(node any, prefix string) (out []string) {
	switch v := node.(type) {
	case map[string]any:
		for name, child := range v {
			out = append(append(out, prefix+name), fieldsOf(child, prefix+name+".")...)
		}
	case []any:
		out = fieldsOf(append(v, nil)[0], prefix+"0.")
	}
	return out
}

// under lists a field and its members for route.fields.
func under(parent, names string) string {
	return " " + strings.TrimSuffix(parent, ".0") + " " + parent + "." + strings.Join(strings.Fields(names), " "+parent+".") + " "
}

func (r route) split() (method, path, query string) {
	method, target, _ := strings.Cut(r.request, " ")
	path, query, _ = strings.Cut(target, "?")
	return method, path, query
}

// queryWith returns the valid query with each of the parameters set to the values.
func (r route) queryWith(names string, values ...string) string {
	_, _, query := r.split()
	pairs := strings.FieldsFunc(query, func(c rune) bool { return c == '&' })
	for name := range strings.FieldsSeq(names) {
		pairs = slices.DeleteFunc(pairs, func(pair string) bool { return strings.HasPrefix(pair, name+"=") })
		for _, v := range values {
			pairs = append(pairs, name+"="+url.QueryEscape(v))
		}
	}
	return strings.Join(pairs, "&")
}

// probes begins with the valid request.
func (r route) probes() []probe {
	_, path, query := r.split()
	out := []probe{{"request", "valid", path, query, r.body}, {"request", "unknown-parameter", path, r.queryWith("zz", "1"), r.body}}
	inputs := []probe{out[0]} // to combine with a bad path
	if r.body != "" {
		bad := r.mutateBody(func(field, name, body string) { out = append(out, probe{field, name, path, query, body}) })
		inputs = append(inputs, probe{name: "bad-json", query: query, body: "{"}, probe{name: "bad-field", query: query, body: bad})
	}
	if r.query != "" {
		r.mutateQuery(func(field, name, query string) { out = append(out, probe{field, name, path, query, r.body}) })
		bad := r.queryWith(r.query, "")
		for _, in := range inputs[1:] {
			out = append(out, probe{"request", "bad-query+" + in.name, path, bad, in.body})
		}
		inputs = append(inputs, probe{name: "bad-query", query: bad, body: r.body})
	}
	for _, text := range r.also {
		if q, ok := strings.CutPrefix(text, "?"); ok {
			out = append(out, probe{"request", text, path, q, r.body})
		} else {
			out = append(out, probe{"request", text, path, query, text})
		}
	}
	for _, name := range placeholder.FindAllString(path, -1) {
		for _, id := range []value{{"malformed", "No!"}, {"unknown", unknownID}} {
			for _, in := range inputs {
				out = append(out, probe{name + "=" + id.name, in.name, strings.Replace(path, name, id.text, 1), in.query, in.body})
			}
		}
	}
	return out
}

func (r route) mutateQuery(add func(field, name, query string)) {
	add("request", "no-query", "")
	add("request", "all-parameters-empty", r.queryWith(r.query, ""))
	for name := range strings.FieldsSeq(r.query) {
		add("?"+name, "absent", r.queryWith(name))
		add("?"+name, "0-then-empty", r.queryWith(name, "0", ""))
		for _, v := range queryValues {
			add("?"+name, v.name, r.queryWith(name, v.text))
		}
	}
}

// mutateBody also returns a body with one bad field.
func (r route) mutateBody(add func(field, name, body string)) string {
	fields := append(fieldsOf(decode(r.body), ""), strings.Fields(r.fields)...)
	slices.Sort(fields)
	fields = slices.Compact(fields)
	for _, v := range wholeBodies {
		add("request", "body="+v.name, v.text)
	}
	add("request", "byte-order-mark", "\ufeff"+r.body)
	if len(fields) == 0 {
		add("request", "unknown(zz)", `{"zz":1}`)
		return `{"zz":1}`
	}
	add("request", "upper-case-field", with(r.body, wrong, strings.ToUpper(fields[0])))
	add("request", "repeated-field", with(r.body, `null,"`+fields[0]+`":`+wrong, fields[0]))
	ordered := slices.DeleteFunc(slices.Clone(fields), func(f string) bool { return slices.Contains(strings.Fields(r.unordered), f) })
	objects := map[string][]string{}
	for _, f := range ordered {
		prefix := f[:strings.LastIndex(f, ".")+1]
		objects[prefix] = append(objects[prefix], f)
	}
	for _, prefix := range slices.Sorted(maps.Keys(objects)) {
		members, unknown := objects[prefix], prefix+"zz"
		add("request", "unknown("+unknown+")", with(r.body, "1", unknown))
		add("request", "unknown-null("+unknown+")", with(r.body, "null", unknown))
		add("request", "unknown+wrong("+members[0]+")", with(r.body, wrong, unknown, members[0]))
		add("request", "wrong("+prefix+"*)", with(r.body, wrong, members...))
		add("request", "null("+prefix+"*)", with(r.body, "null", members...))
	}
	if len(objects) > 1 {
		add("request", "wrong(leaves)", with(r.body, wrong, ordered...))
	}
	for _, f := range fields {
		for _, v := range bodyValues {
			add(f, v.name, with(r.body, v.text, f))
		}
	}
	return with(r.body, wrong, fields[0])
}
