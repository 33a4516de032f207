package transport

import (
	"bytes"
	"net/http"

	"signalbox/appliance/kit/fault"
)

// Router is what a surface adds its routes to: an http.ServeMux, or a guard in front of one.
type Router interface {
	Handle(pattern string, h http.Handler)
	HandleFunc(pattern string, h func(http.ResponseWriter, *http.Request))
}

// RouterFunc is a Router that hands every route to the function.
type RouterFunc func(pattern string, h http.Handler)

// Handle adds a route.
func (f RouterFunc) Handle(pattern string, h http.Handler) { f(pattern, h) }

// HandleFunc adds a route.
func (f RouterFunc) HandleFunc(pattern string, h func(http.ResponseWriter, *http.Request)) {
	f(pattern, http.HandlerFunc(h))
}

// Mux serves the routes of mux, and answers unknown paths with a JSON 404 and wrong methods with a JSON 405 and Allow.
func Mux(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h, pattern := mux.Handler(r)
		if pattern != "" {
			mux.ServeHTTP(w, r)
			return
		}
		miss := NewRecorder()
		h.ServeHTTP(miss, r)
		switch {
		case miss.Status == http.StatusMethodNotAllowed:
			RefuseMethod(w, r, miss.Header().Get("Allow"))
		case miss.Status >= 300 && miss.Status < 400:
			w.Header().Set("Location", miss.Header().Get("Location"))
			w.WriteHeader(miss.Status)
		default:
			WriteError(w, r, fault.New(fault.NotFound, "no such path"))
		}
	})
}

// RefuseMethod answers 405; allow lists the methods that the path takes.
func RefuseMethod(w http.ResponseWriter, r *http.Request, allow string) {
	w.Header().Set("Allow", allow)
	writeStatus(w, r, http.StatusMethodNotAllowed, "method_not_allowed", "this path does not take the method "+r.Method)
}

// Recorder keeps an answer that goes to no client.
type Recorder struct {
	bytes.Buffer     // the body
	Status       int // 0 unless WriteHeader was called
	header       http.Header
}

// NewRecorder returns an empty one.
func NewRecorder() *Recorder { return &Recorder{header: http.Header{}} }

// Header implements http.ResponseWriter.
func (r *Recorder) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *Recorder) WriteHeader(status int) { r.Status = status }
