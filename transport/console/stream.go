package console

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/transport"
	"signalbox/transport/console/live"
)

const streamPath = "/live"

var errNotLive = fault.New(fault.NotFound, "this page cannot be kept up to date")

func shellRoutes() []route {
	return []route{
		show(streamPath, serveStream),
		show("/signed-in", func(v *visit) (*page, error) { // scripts ask before they send what was typed
			v.w.WriteHeader(http.StatusNoContent)
			return nil, nil
		}),
	}
}

// Changed tells the live pages that something was committed. It returns at once.
func (c *Console) Changed() { c.streams.Changed() }

// build names the program that made a page. Updates from another one might not fit the page's scripts and styles.
func (c *Console) build() string {
	return live.Digest([]byte(c.Version + c.assets().names["console.js"] + c.assets().names["console.css"]))
}

// serveStream keeps the page at the address "view" up to date. The page says what it has: "has", "pin", "project" and "build".
func serveStream(v *visit) (*page, error) {
	address, err := url.ParseRequestURI(strings.TrimPrefix(v.value("view"), v.c.PathPrefix))
	if err != nil || !strings.HasPrefix(address.Path, Prefix+"/") {
		return nil, fault.Field("view", "must be the address of a page of the console")
	}
	ctx, unpark := transport.Parked(v.Context())
	defer unpark()
	held, err := right.Hold(ctx, v.c.Hub, v.c.Clock, access.AccessKey{}, func(ctx context.Context) (time.Time, error) {
		who, _, err := v.c.identify(ctx, v.Request)
		return who.ExpiresAt, err
	})
	if err != nil {
		return nil, err
	}
	defer held.Release()
	stream, err := v.c.streams.Open(held.Context(), v.session)
	if err != nil {
		return nil, err
	}
	defer stream.Close()

	out := transport.NewStream(v.w, transport.StreamOptions{Piece: 64 << 10, Keep: 16 << 10})
	out.Begin("text/event-stream", "no-store")
	send := func(event []byte) error {
		out.Add(event)
		return out.Flush()
	}
	if build := v.value("build"); build != "" && build != v.c.build() {
		_ = send(live.Event{Name: "updated"}.Bytes())
		return nil, nil
	}
	f := &followed{by: v, address: address, pin: v.pin}
	err = stream.Follow(live.Page{Has: v.value("has"), Render: f.render, Send: func(event []byte) error {
		if err := held.Check(); err != nil {
			return err
		}
		return send(event)
	}})
	if ctx.Err() == nil && out.Err() == nil {
		_ = send(v.lastEvent(err).Bytes())
	}
	return nil, nil
}

// lastEvent tells a page why its stream ends.
func (v *visit) lastEvent(err error) live.Event {
	if errors.Is(err, live.ErrMoved) {
		return live.Event{Name: "moved"}
	}
	switch p := v.errorPage(err); {
	case p.Status == http.StatusUnauthorized:
		return live.Event{Name: "signed-out"}
	case p.Status >= http.StatusInternalServerError:
		return live.Event{Name: "failed"} // the page tries again
	default:
		return live.Event{Name: "ended", Data: []byte(p.Lead)}
	}
}

// followed is a page that a stream visits again and again. It is the ResponseWriter of those visits, and takes no bytes.
type followed struct {
	by      *visit
	address *url.URL
	pin     string

	html []byte
	err  error
}

func (*followed) Header() http.Header       { return http.Header{} }
func (*followed) WriteHeader(int)           {}
func (*followed) Write([]byte) (int, error) { return 0, errNotLive }

// followable routes the visits of streams.
func followable() *http.ServeMux {
	mux := http.NewServeMux()
	for _, rt := range routes() {
		if rt.get != nil && !rt.open && rt.path != streamPath {
			mux.HandleFunc(Prefix+rt.path, func(w http.ResponseWriter, r *http.Request) {
				f := w.(*followed)
				f.html, f.err = f.visit(rt, r)
			})
		}
	}
	return mux
}

func (f *followed) render(ctx context.Context) (html []byte, err error) {
	r := f.by.Clone(ctx)
	r.URL, r.Form, f.err = f.address, nil, errNotLive
	f.by.c.followable().ServeHTTP(f, r)
	html, f.html = f.html, nil
	f.pin = pinIn(html)
	return html, f.err
}

// visit makes the page with the rights that the visitor has now.
func (f *followed) visit(rt route, r *http.Request) ([]byte, error) {
	v := &visit{Request: r, c: f.by.c, w: f, pin: f.pin, scripted: true}
	p, err := v.run(rt, func(v *visit) (*page, error) {
		if project, ok := v.projectNamed(f.by.value("project")); ok && v.PathValue("slug") == "" {
			v.project = project // not the one that another tab has visited since
		}
		return rt.get(v)
	})
	if err != nil {
		return nil, err
	}
	if p == nil || p.redirect != "" {
		return nil, errNotLive
	}
	content, err := v.render("content", frame{page: p})
	if err != nil {
		return nil, err
	}
	return v.withCounts(content, v.usage())
}
