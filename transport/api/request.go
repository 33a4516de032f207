package api

import (
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// The parts of a request, as the loc of a validation error names them.
const (
	inQuery = "query"
	inBody  = "body"
)

// deferred is a query or body that the handler decodes itself: after a check that must come first, or to add rules between fields.
type deferred[T any] struct {
	c    *call
	part string
}

func (deferred[T]) describes() reflect.Type        { return reflect.TypeFor[T]() }
func (d *deferred[T]) attach(c *call, part string) { d.c, d.part = c, part }

// get decodes and validates.
func (d deferred[T]) get() (T, error) {
	v, checks := d.decode()
	return v, checks.err()
}

// decode leaves rejected fields zero. The handler adds its own problems and then asks for err.
func (d deferred[T]) decode() (v T, _ *checks) {
	found := d.c.decode(d.part, &v)
	return v, found
}

// raw is the text of a body that a service parses, because its exact bytes are signed or stored.
func (d deferred[T]) raw() ([]byte, error) { return readBody(d.c.Request) }

// checks collects the problems of a query or a body.
type checks struct {
	*bind.Result
	part       string
	unreadable error
}

func (k *checks) err() error {
	if k.unreadable != nil || len(k.Problems) == 0 {
		return k.unreadable
	}
	return validation(each(k.Problems, func(p *bind.Problem) transport.ValidationItem { return problem(k.part, p.Field, p.Rule) }))
}

func (c *call) bind(part string, into any) error {
	if d, ok := into.(interface{ attach(*call, string) }); ok {
		d.attach(c, part)
		return nil
	}
	return c.decode(part, into).err()
}

func (c *call) decode(part string, into any) *checks {
	k := &checks{Result: &bind.Result{}, part: part}
	if part == inQuery {
		k.Result = bind.Query(c.URL.Query(), into)
	} else if doc, err := c.parseBody(); err != nil {
		k.unreadable = err
	} else {
		k.Result = bind.Body(doc.Root(), into, c.route.lenient)
		doc.Release()
	}
	c.reportIgnored(k.Ignored)
	return k
}

func (c *call) reportIgnored(fields []string) {
	if len(fields) == 0 {
		return
	}
	names := c.w.Header().Values(shape.IgnoredFieldsHeader)
	for _, name := range fields {
		names = append(names, url.PathEscape(name))
	}
	c.w.Header().Set(shape.IgnoredFieldsHeader, strings.Join(names, ", "))
}

// ignoreBody names the fields that were sent to a route that takes no body. Such a route accepts any bytes, JSON or not.
func (c *call) ignoreBody() error {
	text, err := readBytes(c.Request)
	if err != nil {
		return err
	}
	if doc, err := rawjson.ParseAtMost(text, input.MaxValues); err == nil {
		defer doc.Release()
		c.reportIgnored(bind.Body(doc.Root(), &none{}, true).Ignored)
	}
	return nil
}

// parseBody reads a JSON object, which the caller releases.
func (c *call) parseBody() (*rawjson.Doc, error) {
	text, err := readBody(c.Request)
	if err != nil {
		return nil, err
	}
	if len(text) == 0 && c.route.bodyOptional {
		text = []byte("{}")
	}
	doc, err := rawjson.ParseAtMost(text, input.MaxValues)
	if err != nil {
		return nil, invalidBody("json_invalid", "must be a JSON object: "+err.Error())
	}
	if doc.Root().Kind() != rawjson.Object {
		doc.Release()
		return nil, invalidBody("object_type", "must be a JSON object")
	}
	return doc, nil
}

// readBytes reads the whole body, which the transport has capped.
func readBytes(r *http.Request) ([]byte, error) {
	if r.Body == nil {
		return nil, nil
	}
	b, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the request body broke off")
	}
	return b, nil
}

// readBody reads the whole body as UTF-8.
func readBody(r *http.Request) ([]byte, error) {
	b, err := readBytes(r)
	if err != nil {
		return nil, err
	}
	if b, err = input.Decode(b); err != nil {
		return nil, invalidBody("json_invalid", err.Error())
	}
	return b, nil
}

func invalidBody(kind, rule string) error {
	return validation([]transport.ValidationItem{{Type: kind, Loc: []any{inBody}, Msg: "body: " + rule}})
}
