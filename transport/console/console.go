package console

import (
	"html/template"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/savedview"
	"signalbox/transport"
	"signalbox/transport/api"
	"signalbox/transport/console/live"
	"signalbox/transport/sso"
)

// Prefix is where the console begins on the listener.
const Prefix = "/console"

// Options are the console's services and settings.
type Options struct {
	API      *api.API
	Accounts *account.Service
	KeysFrom *transport.Allowlist // of the REST API: a key works nowhere else in the console either
	Hub      *wake.Hub

	OIDC  *sso.OIDC  // nil: off
	Proxy *sso.Proxy // nil: off

	SavedViews *savedview.Service

	Origin     string // of server.public_url; may be empty
	PathPrefix string // its path
	Proxied    bool   // server.behind_proxy
	Version    string
	Archive    bool       // the archive plane is on
	Demo       *Demo      // nil on a real server
	Rehearsal  *Rehearsal // likewise

	Clock clock.Clock
	Log   zerolog.Logger
}

// Console serves the pages. Safe for concurrent use.
type Console struct {
	Options
	base     string // Prefix as browsers see it
	origins  *http.CrossOriginProtection
	recent   *recent
	resets   *transport.RateBucket // of requests for reset mails
	ssoSteps *transport.RateBucket
	streams  *live.Hub

	openingChat sync.Mutex // held from looking for a direct chat to creating it

	// These are made at the first visit, so that a server that nobody looks at pays nothing for them.
	client func() *api.Client
	views  func() *template.Template
	assets func() assets

	followable func() *http.ServeMux
}

// New returns the console. It starts nothing.
func New(o Options) (*Console, error) {
	c := &Console{Options: o, base: o.PathPrefix + Prefix, origins: http.NewCrossOriginProtection(), recent: newRecent(o.Clock)}
	c.client, c.views, c.assets = sync.OnceValue(o.API.Client), sync.OnceValue(c.parseViews), loadAssets
	c.streams, c.followable = live.NewHub(), sync.OnceValue(followable)
	c.resets = transport.NewRateBucket("reset-mails", 10, 15*time.Minute, o.Clock)
	c.ssoSteps = transport.NewRateBucket("single-sign-on", 120, time.Minute, o.Clock)
	if o.Origin == "" {
		return c, nil
	}
	return c, c.origins.AddTrustedOrigin(o.Origin)
}

// Routes adds every route to the mux.
func (c *Console) Routes(mux transport.Router) {
	mux.HandleFunc("GET "+Prefix+"/asset/{name}", c.serveAsset)
	for _, rt := range append(routes(), c.ssoRoutes()...) {
		if rt.get != nil {
			mux.Handle("GET "+Prefix+rt.path, c.handler(rt, rt.get))
		}
		if rt.post != nil {
			mux.Handle("POST "+Prefix+rt.path, c.handler(rt, rt.post))
		}
	}
}

// Root leads a browser from / to the console. Programs get the 404 of any unknown path.
func (c *Console) Root(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Vary", "Accept")
	if r.Method != http.MethodGet || !strings.Contains(r.Header.Get("Accept"), "text/html") {
		transport.WriteError(w, r, fault.New(fault.NotFound, "no such path"))
		return
	}
	http.Redirect(w, r, c.url(), http.StatusSeeOther)
}

const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types console"

func (c *Console) handler(rt route, serve handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		r, pin := takePin(r)
		v := &visit{Request: r, c: c, w: w, pin: pin, scripted: r.Header.Get("HX-Request") != ""}
		v.answer(v.run(rt, serve))
	})
}

// checkOrigin refuses a form that another site has sent.
func (c *Console) checkOrigin(r *http.Request) error {
	if c.origins.Check(r) == nil {
		return nil
	}
	return fault.New(fault.Forbidden, "this form was sent from another site: Origin is %q and Host is %q. If Signalbox is behind "+
		"a proxy, set server.public_url to the address in your browser", r.Header.Get("Origin"), r.Host)
}
