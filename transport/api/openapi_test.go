package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"signalbox/transport/api/openapi"
	"signalbox/transport/api/openapi/openapitest"
	"signalbox/transport/api/shape"
)

var validator = sync.OnceValues(func() (*openapitest.Validator, error) { return openapitest.New(OpenAPI()) })

// validated checks every response of the handler against the OpenAPI document, except in benchmarks.
func validated(t testing.TB, h http.Handler) http.Handler {
	v, err := validator()
	if err != nil {
		t.Fatal(err)
	}
	if _, benchmark := t.(*testing.B); benchmark {
		return h
	}
	return v.Wrap(t, h)
}

func TestValidatorRejectsWhatTheDocumentDoesNotSay(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	v, err := validator()
	g.must(err)
	good := g.ok(200, "GET", "/api-keys", "", nil)
	for name, a := range map[string]answer{
		"status":        {201, good.header, good.body},
		"media type":    {200, http.Header{"Content-Type": {"text/plain"}}, good.body},
		"null list":     {200, good.header, "null"},
		"missing field": {200, good.header, strings.Replace(good.body, `"role":"admin",`, "", 1)},
		"extra field":   {200, good.header, strings.Replace(good.body, `"role"`, `"x":1,"role"`, 1)},
		"time":          {200, good.header, strings.Replace(good.body, `"created_at":"`, `"created_at":"x`, 1)},
		"error body":    {403, good.header, `{"error":"forbidden"}`},
	} {
		if v.Check(httptest.NewRequest("GET", Prefix+"/api-keys", nil), a.status, a.header, []byte(a.body)) == nil {
			t.Errorf("a wrong %s passed", name)
		}
	}
}

func TestOpenAPIIsServedWithThePathPrefix(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(o *Options) { o.URLIsPublic, o.URL = true, func() string { return "https://example.org/box/" } })
	var doc openapi.Document
	g.ok(200, "GET", "/openapi.json", "", &doc)
	if got := doc.Servers[0].URL; got != "/box/api/v1" {
		t.Errorf("server %q", got)
	}
	if got := doc.Paths["/api-keys"]["post"].Permission; got != (openapi.Permission{Role: "admin", Scope: "auth:write"}) {
		t.Errorf("permission %+v", got)
	}
}

func TestOpenAPIDescribesBodiesAndEventsAsTheyAre(t *testing.T) {
	t.Parallel()
	paths := OpenAPI().Paths
	if !paths["/jobs/{id}/resolve"]["post"].RequestBody.Required || paths["/jobs/{id}/cancel"]["post"].RequestBody.Required {
		t.Error("a body that may be empty must be required exactly if one of its fields is")
	}
	if paths["/doctor/stream"]["get"].Responses["200"].Content["text/event-stream"].Schema.Properties["data"] == nil {
		t.Error("the schema of server-sent events must describe one event")
	}
}

func TestIgnoredFieldsAreNamed(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	for _, c := range []struct{ query, field, want string }{
		{"", `"expires_in_days":1`, ""},
		{"", `"expires_in_dayz":1`, "expires_in_dayz"},
		{"?dry_run=1", `"a,\r\nb":1`, "dry_run, a%2C%0D%0Ab"},
	} {
		a := g.ok(201, "POST", "/api-keys"+c.query, `{"name":"k","role":"viewer",`+c.field+`}`, nil)
		if got := a.header.Get(shape.IgnoredFieldsHeader); got != c.want {
			t.Errorf("%s %s: %q, want %q", c.query, c.field, got, c.want)
		}
	}
}

func TestRouteWithoutABodyNamesTheFieldsThatItGot(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	for body, want := range map[string]string{`{"dry_run":true}`: "dry_run", "": "", "[1]": "", "no JSON \xff": ""} {
		if got := g.ok(204, "DELETE", "/projects/two", body, nil).header.Get(shape.IgnoredFieldsHeader); got != want {
			t.Errorf("%q: %q, want %q", body, got, want)
		}
	}
}
