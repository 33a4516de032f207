package api

import (
	"cmp"
	"net/http"
	"reflect"

	"github.com/google/uuid"

	"signalbox/transport"
)

// operation is a handler with the types of its query, body and response. A nil type means that there is none.
type operation struct {
	query, body, response reflect.Type
	run                   func(*API, *call) error
}

// none stands for an absent query, body or response.
type none struct{}

func (none) describes() reflect.Type { return nil }

// written is the result of a handler that has written its response to call.w. T describes its JSON form, or is none.
type written[T any] struct{}

func (written[T]) describes() reflect.Type { return typeOf[T]() }
func (written[T]) wasWritten()             {}

// typeOf is the type that T stands for on the wire.
func typeOf[T any]() reflect.Type {
	var zero T
	if d, ok := any(zero).(interface{ describes() reflect.Type }); ok {
		return d.describes()
	}
	return reflect.TypeFor[T]()
}

// anyCall is what a handler can take as its call. What the type adds is looked up after the inputs are bound, so a handler that
// has rules for a deferred input takes a plain call, and looks for itself once they hold.
type anyCall interface {
	*call | *actorCall | *roomCall
}

// prepare binds the inputs of a call, and returns it as its handler takes it.
func prepare[C anyCall](a *API, c *call, query, body any) (as C, _ error) {
	if err := c.bindInputs(a, query, body); err != nil {
		return as, err
	}
	switch to := any(&as).(type) {
	case **call:
		*to = c
	case **actorCall:
		ctx, by, err := a.actor(c)
		*to = &actorCall{c, ctx, by}
		return as, err
	case **roomCall:
		ctx, by, r, err := a.inRoom(c)
		*to = &roomCall{actorCall{c, ctx, by}, r}
		return as, err
	}
	return as, nil
}

// The four kinds of operation do not build on each other, since every layer would be compiled once more for each route.

// noInput is an operation that reads only its path.
func noInput[R any, C anyCall](h func(*API, C) (R, error)) operation {
	return operation{response: typeOf[R](), run: func(a *API, c *call) error {
		as, err := prepare[C](a, c, &none{}, nil)
		if err != nil {
			return err
		}
		return c.finish(h(a, as))
	}}
}

// withQuery is an operation that reads a query.
func withQuery[Q, R any, C anyCall](h func(*API, C, Q) (R, error)) operation {
	return operation{query: typeOf[Q](), response: typeOf[R](), run: func(a *API, c *call) error {
		var q Q
		as, err := prepare[C](a, c, &q, nil)
		if err != nil {
			return err
		}
		return c.finish(h(a, as, q))
	}}
}

// withBody is an operation that reads a body.
func withBody[B, R any, C anyCall](h func(*API, C, B) (R, error)) operation {
	return operation{body: typeOf[B](), response: typeOf[R](), run: func(a *API, c *call) error {
		var b B
		as, err := prepare[C](a, c, &none{}, &b)
		if err != nil {
			return err
		}
		return c.finish(h(a, as, b))
	}}
}

// withBoth is an operation that reads a query and then a body. Either may be deferred.
func withBoth[Q, B, R any, C anyCall](h func(*API, C, Q, B) (R, error)) operation {
	return operation{query: typeOf[Q](), body: typeOf[B](), response: typeOf[R](), run: func(a *API, c *call) error {
		var q Q
		var b B
		as, err := prepare[C](a, c, &q, &b)
		if err != nil {
			return err
		}
		return c.finish(h(a, as, q, b))
	}}
}

// bindInputs checks a request in the order that decides which error a client gets: path, query, body.
func (c *call) bindInputs(a *API, query, body any) error {
	if enabled := c.route.section.enabled; enabled != nil {
		if err := enabled(a); err != nil {
			return err
		}
	}
	for _, name := range c.route.uuids {
		if _, err := uuid.Parse(c.PathValue(name)); err != nil {
			return invalid("path", name, "must be a UUID")
		}
	}
	if c.route.op.body == nil && c.ContentLength > 0 {
		if err := c.ignoreBody(); err != nil {
			return err
		}
	}
	if err := c.bind(inQuery, query); err != nil || c.route.op.body == nil {
		return err
	}
	return c.bind(inBody, body)
}

// id is a path parameter that the row declares as {name:uuid}.
func (c *call) id(name string) uuid.UUID { return uuid.MustParse(c.PathValue(name)) }

// finish responds with a handler's result, unless the handler has failed.
func (c *call) finish(out any, err error) error {
	if err == nil {
		c.respond(out)
	}
	return err
}

func (c *call) respond(out any) {
	if _, done := out.(interface{ wasWritten() }); done {
		return
	}
	status := cmp.Or(c.status, c.route.status)
	if status == http.StatusNoContent || out == (none{}) {
		c.w.WriteHeader(status)
		return
	}
	transport.WriteJSON(c.w, c.Request, status, out)
}

// content is a form that a response can take besides the JSON of its operation's type.
type content struct {
	mediaType string
	of        []reflect.Type // JSON values, any one of them; empty for a file
}

const (
	mediaJSON   = "application/json"
	mediaNDJSON = "application/x-ndjson"
)

// asFile describes a download.
func asFile(mediaType string) content { return content{mediaType: mediaType} }

// asJSON describes another JSON form, which the query selects.
func asJSON[T any]() content { return content{mediaJSON, []reflect.Type{reflect.TypeFor[T]()}} }

// asStream describes a stream by a zero value of each kind of record.
func asStream(records ...any) content {
	return content{mediaNDJSON, each(records, func(r *any) reflect.Type { return reflect.TypeOf(*r) })}
}
