// Package openapitest checks HTTP responses against the API's OpenAPI document.
package openapitest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"signalbox/transport/api/openapi"
)

const documentURL = "urn:signalbox:openapi"

// Validator is safe for concurrent use.
type Validator struct {
	doc *openapi.Document
	mux *http.ServeMux

	mu       sync.Mutex
	compiler *jsonschema.Compiler
}

// New takes over the document. It is stricter than the document: a field that a schema does not list is an error.
func New(doc *openapi.Document) (*Validator, error) {
	v := &Validator{doc: doc, mux: http.NewServeMux(), compiler: jsonschema.NewCompiler()}
	for path, methods := range doc.Paths {
		for method := range methods {
			v.mux.Handle(strings.ToUpper(method)+" "+doc.Servers[0].URL+path, http.NotFoundHandler())
		}
	}
	for _, s := range doc.Components.Schemas {
		s.AdditionalProperties = &openapi.Schema{Not: &openapi.Schema{}}
	}
	text, err := json.Marshal(doc)
	if err != nil {
		return nil, err
	}
	tree, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	v.compiler.AssertFormat()
	return v, v.compiler.AddResource(documentURL, tree)
}

// Check validates the status, media type and body of a response. A request for no documented route passes.
func (v *Validator) Check(r *http.Request, status int, header http.Header, body []byte) error {
	_, pattern := v.mux.Handler(r)
	path := strings.TrimPrefix(pattern, r.Method+" "+v.doc.Servers[0].URL)
	method, code := strings.ToLower(r.Method), strconv.Itoa(status)
	op := v.doc.Paths[path][method]
	if op == nil {
		return nil
	}
	if status == http.StatusInternalServerError || status == 499 { // 499: the client has gone
		code = "default"
	}
	response, ok := op.Responses[code]
	if !ok {
		return fmt.Errorf("%s: status %d is not documented", pattern, status)
	}
	at := cmp.Or(response.Ref, "#/paths/"+pointer(path)+"/"+method+"/responses/"+code)
	if name, ok := strings.CutPrefix(response.Ref, "#/components/responses/"); ok {
		response = v.doc.Components.Responses[name]
	}
	mediaType, _, _ := mime.ParseMediaType(header.Get("Content-Type"))
	if err := v.checkBody(at, response, mediaType, body); err != nil {
		return fmt.Errorf("%s: status %d: %w", pattern, status, err)
	}
	return nil
}

func (v *Validator) checkBody(at string, response openapi.Response, mediaType string, body []byte) error {
	_, anyFile := response.Content["*/*"]
	if anyFile || len(response.Content) == 0 && len(body) == 0 {
		return nil
	}
	media, ok := response.Content[mediaType]
	if !ok {
		return fmt.Errorf("media type %q is not documented", mediaType)
	}
	if media.Schema.Format == "binary" || mediaType == "text/event-stream" {
		return nil
	}
	v.mu.Lock()
	schema, err := v.compiler.Compile(documentURL + at + "/content/" + pointer(mediaType) + "/schema")
	v.mu.Unlock()
	if err != nil {
		return err
	}
	values := [][]byte{body}
	if mediaType == "application/x-ndjson" {
		whole := body[:bytes.LastIndexByte(body, '\n')+1] // a client may leave in the middle of a line
		values = bytes.FieldsFunc(whole, func(r rune) bool { return r == '\n' })
	}
	for _, text := range values {
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		if err != nil {
			return err
		}
		if err := schema.Validate(value); err != nil {
			return err
		}
	}
	return nil
}

func pointer(token string) string { return url.PathEscape(strings.ReplaceAll(token, "/", "~1")) }

// Wrap fails the test for each response of the handler that does not pass Check.
func (v *Validator) Wrap(t testing.TB, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		copied := &copyingWriter{ResponseWriter: w, status: http.StatusOK}
		next.ServeHTTP(copied, r)
		if err := v.Check(r, copied.status, w.Header(), copied.body); err != nil {
			t.Errorf("the response differs from the OpenAPI document: %v", err)
		}
	})
}

type copyingWriter struct {
	http.ResponseWriter
	status int
	body   []byte
}

func (w *copyingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *copyingWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

func (w *copyingWriter) Write(p []byte) (int, error) {
	w.body = append(w.body, p...)
	return w.ResponseWriter.Write(p)
}
