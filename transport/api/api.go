package api

import (
	"cmp"
	"errors"
	"net"
	"net/http"
	"sync"

	"github.com/rs/zerolog"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/redact"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// Prefix is where the surface begins (agents H.1).
const Prefix = "/api/v1"

// Options are the settings of the surface.
type Options struct {
	// URL is the address to show to people; URLIsPublic says that it is server.public_url.
	URL         func() string
	URLIsPublic bool
	// Authority returns the server's own, or nil.
	Authority func() *shape.Authority

	// Acts writes audit rows inside the transactions of services that do not know who asks. Required.
	Acts *audit.Log
	// Redactor masks what MCP tools return; nil is one without extra patterns.
	Redactor *redact.Redactor

	Allow    *transport.Allowlist     // surface "api"; nil admits every address
	Refusals *transport.RefusalWindow // shared with the other surfaces; nil writes no audit rows of refusals
	Bulk     *transport.RateBucket    // of bulk actions (agents I.1); nil admits all

	ChannelTests *transport.RateBucket // of tests of notification channels (agents I.1); nil admits all

	DefaultPage int // rows of a page when the request names no limit; 0 is 50
	MaxPage     int // most rows of a page; 0 is 500
	Stretch     int // rows that one read of a search looks at; 0 is agent.StretchRows
	MaxStreams  int // most streams and exports at once, a quarter of them for one principal; 0 is 256

	Epoch             string // of the database; the first 8 characters are in every stream cursor
	KnownAgentVersion string // agent software that version_status compares with
	Rehearsal         bool   // makes the surface read-only

	Clock clock.Clock // nil is the system's
	Log   zerolog.Logger
}

// API serves the operators' routes. Safe for concurrent use.
type API struct {
	Services
	lane    lane
	openAPI func() ([]byte, error)
	client  Client
	opts    Options
	epoch   string     // as cursors carry it
	streams *places    // of streams and exports
	verify  sync.Mutex // one audit verification at a time
	upkeep  sync.Mutex // one piece of upkeep of the database at a time
}

// New returns the surface. It starts nothing.
func New(s Services, o Options) *API {
	o.DefaultPage = cmp.Or(o.DefaultPage, 50)
	o.MaxPage = cmp.Or(o.MaxPage, 500)
	o.MaxStreams = cmp.Or(o.MaxStreams, 256)
	if o.Redactor == nil {
		o.Redactor = new(redact.Redactor)
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	a := &API{Services: s, lane: newLane(), opts: o, epoch: o.Epoch[:min(len(o.Epoch), shape.EpochLen)], streams: newPlaces(o.MaxStreams)}
	a.openAPI = a.describeOnce()
	a.client = Client{table: sync.OnceValue(a.clientTable), api: a}
	return a
}

// Routes adds every route to the mux.
func (a *API) Routes(mux transport.Router) {
	for _, rt := range routes() {
		mux.Handle(rt.method+" "+Prefix+rt.path, a.handler(rt))
	}
}

// call is one authenticated request.
type call struct {
	*http.Request
	w       http.ResponseWriter
	status  int // of a success, if not the route's usual one
	route   route
	who     access.Principal
	project access.Project // of routes inside a project
	right   *right.Right   // of routes that are held
}

// handler serves one route.
func (a *API) handler(rt route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := a.answer(rt, w, r); err != nil {
			a.fail(w, r, err)
		}
	})
}

// answer is serve, and audits the refusals that the protocol wants audited.
func (a *API) answer(rt route, w http.ResponseWriter, r *http.Request) error {
	c, err := a.serve(rt, w, r)
	if err != nil && rt.changesSchedules() {
		a.recordScheduleRefusal(r, c, err)
	}
	return err
}

// serve admits a request and answers it. The call is nil when it is not known who asks.
func (a *API) serve(rt route, w http.ResponseWriter, r *http.Request) (*call, error) {
	if rt.held() {
		return a.serveHeld(rt, w, r)
	}
	c, err := a.admit(rt, r)
	if err != nil {
		return c, err
	}
	var lost error
	transport.ProveAfterBody(r, func() error {
		lost = a.readmit(c)
		return lost
	})
	err = a.handle(w, c)
	return c, cmp.Or(lost, err)
}

// handle answers an admitted request.
func (a *API) handle(w http.ResponseWriter, c *call) error {
	if err := a.refuseInRehearsal(c.route); err != nil {
		return err
	}
	if c.route.bulk {
		if err := c.countIn(a.opts.Bulk); err != nil {
			return err
		}
	}
	c.w = w
	return c.route.op.run(a, c)
}

// fail answers with an error.
func (a *API) fail(w http.ResponseWriter, r *http.Request, err error) {
	a.logTrouble(r, err, "request failed")
	if fault.Is(err, fault.Unauthenticated) {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	transport.WriteError(w, r, err)
}

// cutOff ends an answer that has begun and cannot be finished, so that the peer does not take it for whole.
func (a *API) cutOff(c *call, err error) {
	a.logTrouble(c.Request, err, "answer cut off")
	panic(http.ErrAbortHandler)
}

func (a *API) logTrouble(r *http.Request, err error, msg string) {
	_, ofConnection := errors.AsType[net.Error](err)
	transport.LogFailure(a.opts.Log, r, err, r.Context().Err() != nil || ofConnection, msg)
}
