package api

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/transport"
)

// Proof asks the database who a caller is now. It stands in for the bearer key, and for the API's allowlist.
type Proof func(context.Context) (access.Principal, error)

// Client calls the routes from inside the process, with the same checks of rights and input and the same audit rows as over
// HTTP. Call holds answers in memory, so it is not for streams or exports. Safe for concurrent use.
type Client struct {
	table func() clientTable // made at the first call, so that a start does not wait for it

	api *API
}

type clientTable struct {
	mux    *http.ServeMux
	routes map[string]clientRoute // by pattern
}

type clientRoute struct {
	route
	maxBody func() int64 // bodyLimit, computed once
}

type (
	proofKey   struct{}
	outcomeKey struct{} // where a handler's error goes
)

// Client returns the client of these routes.
func (a *API) Client() *Client { return &a.client }

func (a *API) clientTable() clientTable {
	c := clientTable{mux: http.NewServeMux(), routes: map[string]clientRoute{}}
	for _, rt := range routes() {
		pattern := rt.method + " " + Prefix + rt.path
		c.routes[pattern] = clientRoute{rt, sync.OnceValue(rt.bodyLimit)}
		c.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			*r.Context().Value(outcomeKey{}).(*error) = a.answer(rt, w, r)
		})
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
	r, err := http.NewRequestWithContext(ctx, method, Prefix+path, bytes.NewReader(text))
	if err != nil {
		return errNoRoute
	}
	answer := &kept{header: http.Header{}}
	return answer.decode(c.serve(answer, r, prove), out)
}

// Watch is audit.Bound.Watch, for a caller whose writes depend on what it reads first.
func (c *Client) Watch(ctx context.Context) (_ context.Context, end func() (overtaken bool), err error) {
	return c.api.Audit.Watch(ctx)
}

// Upload is Call with the body of a request that is still arriving, over the connection of w. Nothing is written to w.
func (c *Client) Upload(w http.ResponseWriter, r *http.Request, prove Proof, path string, out any) error {
	answer := &kept{header: http.Header{}, over: w}
	return answer.decode(c.Pass(answer, r, prove, path), out)
}

// Pass hands a request with its query and body to the route at a path below Prefix, which must exist, and lets that answer. It is for
// files, which are not held in memory. After an error nothing has been written.
func (c *Client) Pass(w http.ResponseWriter, r *http.Request, prove Proof, path string) error {
	target, err := url.ParseRequestURI(Prefix + path)
	if err != nil {
		return errNoRoute
	}
	target.RawQuery = r.URL.RawQuery
	r = r.Clone(r.Context())
	r.URL = target
	return c.serve(w, r, prove)
}

func (c *Client) serve(w http.ResponseWriter, r *http.Request, prove Proof) error {
	var outcome error = errNoRoute
	c.table().mux.ServeHTTP(w, r.WithContext(context.WithValue(context.WithValue(r.Context(), proofKey{}, prove), outcomeKey{}, &outcome)))
	return outcome
}

var errNoRoute = fault.New(fault.NotFound, "no such path")

// Admits reports whether the table lets the principal into a route, without reading the database. project is the one that the
// path names, if any. The handler may still refuse.
func (c *Client) Admits(who access.Principal, method, path string, project uuid.UUID) bool {
	rt, ok := c.route(method, path)
	return ok && !rt.local && rt.authorize(who, project) == nil
}

func (c *Client) route(method, path string) (clientRoute, bool) {
	target, err := url.ParseRequestURI(Prefix + path)
	if err != nil {
		return clientRoute{}, false
	}
	table := c.table()
	_, pattern := table.mux.Handler(&http.Request{Method: method, URL: target})
	rt, ok := table.routes[pattern]
	return rt, ok
}

// kept is an answer in memory.
type kept struct {
	bytes.Buffer
	header http.Header
	over   http.ResponseWriter // whose deadlines an upload moves; may be nil
}

func (k *kept) decode(err error, out any) error {
	if err != nil || out == nil || k.Len() == 0 {
		return err
	}
	return json.Unmarshal(k.Bytes(), out)
}

// SetReadDeadline is for http.ResponseController.
func (k *kept) SetReadDeadline(t time.Time) error {
	if k.over == nil {
		return http.ErrNotSupported
	}
	return http.NewResponseController(k.over).SetReadDeadline(t)
}

func (k *kept) Header() http.Header { return k.header }
func (k *kept) WriteHeader(int)     {}
