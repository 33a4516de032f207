package e2e

import (
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api"
	"signalbox/transport/api/openapi"
)

func TestOpenAPIListsExactlyTheServedRoutes(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	var doc openapi.Document
	s.Do("GET", "/openapi.json", nil, http.StatusOK, &doc)
	for _, pattern := range s.Appliance().Patterns() {
		method, path, ok := strings.Cut(pattern, " "+api.Prefix)
		if !ok || strings.HasPrefix(path, "/agent/") { // the agent protocol takes no API key
			continue
		}
		if doc.Paths[path][strings.ToLower(method)] == nil {
			t.Errorf("%s is not documented", pattern)
		}
		delete(doc.Paths[path], strings.ToLower(method))
	}
	for path, methods := range doc.Paths {
		for method := range methods {
			t.Errorf("%s %s is not served", method, path)
		}
	}
}
