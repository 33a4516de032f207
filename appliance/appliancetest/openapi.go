package appliancetest

import (
	"net/http"
	"sync"
	"testing"

	"signalbox/transport/api"
	"signalbox/transport/api/openapi/openapitest"
)

var validator = sync.OnceValues(func() (*openapitest.Validator, error) { return openapitest.New(api.OpenAPI()) })

// CheckResponse fails a test if a response of the API differs from the OpenAPI document. Benchmarks do not pay for it.
func CheckResponse(t testing.TB, resp *http.Response, body []byte) {
	t.Helper()
	if _, benchmark := t.(*testing.B); benchmark {
		return
	}
	v, err := validator()
	if err == nil {
		err = v.Check(resp.Request, resp.StatusCode, resp.Header, body)
	}
	if err != nil {
		t.Errorf("the response differs from the OpenAPI document: %v", err)
	}
}
