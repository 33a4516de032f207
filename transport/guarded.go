package transport

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"sync/atomic"

	"signalbox/appliance/access/right"
)

// Guarded serves a request for as long as a right lasts, which must be held under the request's context. When it ends, so
// does the context of the request that serve is given, and every further read and write fails. If nothing was answered
// by then, Guarded returns why the right ended, to be the answer; else it returns what serve does.
func Guarded(w http.ResponseWriter, r *http.Request, held *right.Right, serve func(http.ResponseWriter, *http.Request) error) error {
	before := w.Header().Clone()
	g := &guardedResponse{ResponseWriter: w, right: held}
	r = r.WithContext(held.Context())
	if r.ContentLength != 0 {
		r.Body = guardedBody{r.Body, held}
	}
	err := serve(g, r)
	if !g.begun.Load() && held.Check() != nil {
		clear(w.Header()) // type and length are those of the answer that was withheld
		maps.Copy(w.Header(), before)
		return held.Lost()
	}
	return err
}

// guardedBody ends an upload with its right.
type guardedBody struct {
	io.ReadCloser
	right *right.Right
}

// Read fails once the right has ended.
func (b guardedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if lost := b.right.Check(); lost != nil {
		return 0, lost
	}
	return n, err
}

// ProveAfterBody has the credential of a request proved once more when its body has arrived, so that a request that was begun
// before a revocation cannot be finished after it. The error of prove becomes that of the last read.
func ProveAfterBody(r *http.Request, prove func() error) {
	if r.ContentLength != 0 {
		r.Body = provedBody{r.Body, prove}
	}
}

type provedBody struct {
	io.ReadCloser
	prove func() error
}

// Read ends with io.EOF only if the proof passes.
func (b provedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		if lost := b.prove(); lost != nil {
			return 0, lost
		}
	}
	return n, err
}

// guardedResponse checks the right before every write, which is after whatever is written was read.
type guardedResponse struct {
	http.ResponseWriter
	right *right.Right
	begun atomic.Bool
}

func (g *guardedResponse) pass() error {
	err := g.right.Check()
	if err == nil {
		g.begun.Store(true)
	}
	return err
}

// Unwrap is for http.ResponseController.
func (g *guardedResponse) Unwrap() http.ResponseWriter { return g.ResponseWriter }

// WriteHeader begins the answer while the right lasts.
func (g *guardedResponse) WriteHeader(status int) {
	if g.pass() == nil {
		g.ResponseWriter.WriteHeader(status)
	}
}

// Write fails once the right has ended.
func (g *guardedResponse) Write(p []byte) (int, error) {
	if err := g.pass(); err != nil {
		return 0, err
	}
	return g.ResponseWriter.Write(p)
}

// FlushError sends what is buffered while the right lasts.
func (g *guardedResponse) FlushError() error {
	if err := g.pass(); err != nil {
		return err
	}
	return http.NewResponseController(g.ResponseWriter).Flush()
}

// Flush is FlushError for those who ask for an http.Flusher.
func (g *guardedResponse) Flush() { _ = g.FlushError() }
