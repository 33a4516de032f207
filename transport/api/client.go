package api

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/fault"
	"signalbox/transport"
)

// Proof asks the database who a caller is now. It stands in for the bearer key, and for the API's allowlist.
type Proof func(context.Context) (agent.Principal, error)

// Client calls the routes from inside the process, with the same checks of rights and input and the same audit rows as over
// HTTP. Answers are held in memory, so it is not for streams or exports. Safe for concurrent use.
type Client struct {
	mux    *http.ServeMux
	routes map[string]route // by pattern
}

type proofKey struct{}

// Client returns a client of these routes.
func (a *API) Client() *Client {
	c := &Client{mux: http.NewServeMux(), routes: map[string]route{}}
	for _, rt := range routes() {
		pattern := rt.method + " " + Prefix + rt.path
		c.routes[pattern] = rt
		c.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { w.(*kept).err = a.answer(rt, w, r) })
	}
	return c
}

// Call sends body as JSON to a path below Prefix and decodes the answer into out. Both may be nil. The error is the handler's own.
func (c *Client) Call(ctx context.Context, prove Proof, method, path string, body, out any) (err error) {
	var text []byte
	if body != nil {
		if text, err = transport.EncodeJSON(body); err != nil {
			return err
		}
	}
	r, err := http.NewRequestWithContext(context.WithValue(ctx, proofKey{}, prove), method, Prefix+path, bytes.NewReader(text))
	if err != nil {
		return errNoRoute
	}
	w := &kept{header: http.Header{}, err: errNoRoute}
	c.mux.ServeHTTP(w, r)
	if w.err != nil || out == nil || w.Len() == 0 {
		return w.err
	}
	return json.Unmarshal(w.Bytes(), out)
}

var errNoRoute = fault.New(fault.NotFound, "no such path")

// Admits reports whether the table lets the principal into a route, without reading the database. project is the one that the
// path names, if any. The handler may still refuse.
func (c *Client) Admits(who agent.Principal, method, path string, project uuid.UUID) bool {
	target, err := url.ParseRequestURI(Prefix + path)
	if err != nil {
		return false
	}
	_, pattern := c.mux.Handler(&http.Request{Method: method, URL: target})
	rt, ok := c.routes[pattern]
	return ok && !rt.local && rt.authorize(who, project) == nil
}

// kept is an answer in memory.
type kept struct {
	bytes.Buffer
	header http.Header
	err    error
}

func (k *kept) Header() http.Header { return k.header }
func (k *kept) WriteHeader(int)     {}
