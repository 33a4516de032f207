package transport

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/rs/zerolog"
)

func TestPrefixKeptOrStripped(t *testing.T) {
	mux := http.NewServeMux()
	for _, pattern := range []string{"/{$}", "/tasks/{id}", "/console/"} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Route", pattern+r.PathValue("id")) })
	}
	mux.Handle("/out", http.RedirectHandler("/task/console/in", http.StatusSeeOther))
	h := Below("/task", Routed(mux, Front{Log: zerolog.Nop()}.observe))
	for path, want := range map[string]string{
		"":                "200 /{$}",
		"/tasks/a%2Fb":    "200 /tasks/{id}a/b",
		"//tasks/a/":      "200 /tasks/{id}a",
		"/console?a=b":    "307 /task/console/?a=b",
		"/x/../tasks/a":   "307 /task/tasks/a",
		"/out":            "303 /task/console/in",
		"/task%2Ftasks/a": "404 ",
	} {
		for _, kept := range []string{"/task", ""} {
			if kept+path == "" {
				continue
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, kept+path, nil))
			if got := fmt.Sprint(w.Code, " ", w.Header().Get("Route"), w.Header().Get("Location")); got != want {
				t.Errorf("%s: %s, want %s", kept+path, got, want)
			}
		}
	}
}
