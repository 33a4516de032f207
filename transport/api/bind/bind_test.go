package bind_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

type request struct {
	Name  string                `json:"name" check:"required,min=1,max=3"`
	Count *int                  `json:"count,omitzero" check:"min=0"`
	Queue bind.Nullable[string] `json:"queue,omitzero"`
	IDs   []shape.UUID          `json:"ids,omitzero" check:"max=2"`
	Args  json.RawMessage       `json:"args,omitzero" limit:"bytes=10"`
	Steps []struct {
		Kind string `json:"kind" check:"required,enum=a|b"`
	} `json:"steps,omitzero" limit:"max=2"`
}

// decode returns the problems or, without any, the request encoded again.
func decode(t *testing.T, body string, lenient bool) (string, *bind.Result) {
	t.Helper()
	doc, err := rawjson.Parse([]byte(body))
	if err != nil {
		t.Fatal(err)
	}
	defer doc.Release()
	var in request
	r := bind.Body(doc.Root(), &in, lenient)
	if r.Problems != nil {
		return fmt.Sprint(r.Problems), r
	}
	text, err := json.Marshal(in)
	if err != nil {
		t.Fatal(err)
	}
	return string(text), r
}

var bodies = map[string]string{
	`{"name":"äöü","count":0,"ids":[],"args":[1.50]}`: `{"name":"äöü","count":0,"ids":[],"args":[1.50]}`,
	`{"name":"a","count":null,"queue":null}`:          `{"name":"a","queue":null}`,
	`{"count":-1,"Name":"a"}`:                         `[{Name is not a field of this request} {name is required} {count must be an integer of at least 0}]`,
	`{"name":"abcd","count":2147483648}`:              `[{name must have 1 to 3 characters} {count must be an integer of at least 0}]`,
	`{"name":"a","ids":["x"]}`:                        `[{ids must be a list of UUIDs}]`,
	`{"name":"a","ids":[1,2,3]}`:                      `[{ids must be a list of at most 2 strings}]`,
	`{"name":"a","steps":[{"kind":"c"},null]}`:        `[{steps[0].kind must be one of a, b} {steps must be a list of objects}]`,
}

func TestBody(t *testing.T) {
	for body, want := range bodies {
		if got, _ := decode(t, body, false); got != want {
			t.Errorf("%s: %s, want %s", body, got, want)
		}
	}
}

func TestCutListOfIgnoredFieldsSaysSo(t *testing.T) {
	_, r := decode(t, `{"name":"a","steps":[`+strings.Repeat(`{"kind":"a","x":1},`, 30)+`{"kind":"b"}]}`, true)
	if r.Problems != nil || len(r.Ignored) != 21 || r.Ignored[1] != "steps[1].x" || r.Ignored[20] != "..." {
		t.Errorf("%+v", r)
	}
}

func FuzzAcceptedBodySurvivesEncoding(f *testing.F) {
	for body := range bodies {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		if _, err := rawjson.Parse([]byte(body)); err != nil || !json.Valid([]byte(body)) {
			return
		}
		if first, r := decode(t, body, true); r.Problems == nil {
			if second, _ := decode(t, first, false); second != first {
				t.Errorf("%s became %s", first, second)
			}
		}
	})
}

func TestQuery(t *testing.T) {
	type query struct {
		shape.PageQuery
		Follow *bool           `json:"follow"`
		Since  shape.Timestamp `json:"since"`
	}
	for text, want := range map[string]string{
		"limit=5&limit=x&follow=0&other=1": "follow=false&limit=5 [] [other]",
		"since=2026-01-02T03:04:05+01:00":  "since=2026-01-02T03%3A04%3A05+01%3A00 [] []",
		"follow=&limit=0":                  " [{limit must be an integer from 1 to 5000} {follow must be true or false}] []",
	} {
		values, _ := url.ParseQuery(text)
		var q query
		r := bind.Query(values, &q)
		if got := fmt.Sprintf("%s %v %v", bind.Values(q).Encode(), r.Problems, r.Ignored); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func TestMaxSize(t *testing.T) {
	type bounded struct {
		Paths []string `json:"paths" limit:"max=100,each=50"`
	}
	largest := int64(len(`{"paths": []}`) + 100*(len(`"", `)+50*len(`\ud83d\ude00`)))
	if n, err := bind.MaxSize(reflect.TypeFor[bounded]()); err != nil || n < largest || n > largest*11/10 {
		t.Errorf("%d for a body of %d bytes (%v)", n, largest, err)
	}
	if _, err := bind.MaxSize(reflect.TypeFor[struct{ Paths []string }]()); err == nil {
		t.Error("a list without a limit has a size")
	}
}
