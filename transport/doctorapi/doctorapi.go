// Package doctorapi serves the routes against which `signalbox doctor` tries the way from an agent to the server. They read and
// store nothing, and each is bounded in time, size and number.
package doctorapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/transport"
	"signalbox/transport/session"
)

// The paths. MachinePath is on the admin socket only.
const (
	Prefix      = "/api/v1/doctor/"
	EchoPath    = Prefix + "echo"
	StreamPath  = Prefix + "stream"
	SinkPath    = Prefix + "sink"
	SocketPath  = Prefix + "ws"
	MachinePath = Prefix + "machine"
)

// UserAgent marks the doctor's requests, from which the server takes no notice: an examination changes nothing.
const UserAgent = "signalbox-doctor"

// The bounds.
const (
	MaxBody = 32 << 20
	MaxHold = 90 * time.Second // of a stream, and of a silent socket

	atOnce      = 16 // streams and uploads; as many sockets
	bodyTimeout = time.Minute
)

// Echo is how the server sees a request.
type Echo struct {
	Time        time.Time      `json:"time"` // not the Date header, which proxies set by their own clock
	Version     string         `json:"version"`
	Peer        netip.AddrPort `json:"peer"`
	SeenAs      string         `json:"seen_as"`
	Forwarded   bool           `json:"forwarded"` // X-Forwarded-For has arrived
	Trusted     bool           `json:"trusted"`   // the peer is in server.trusted_proxies
	BehindProxy bool           `json:"behind_proxy"`
}

// Tick is the data of each of a stream's two events.
type Tick struct {
	Time time.Time `json:"time"`
}

// Sunk answers an upload.
type Sunk struct {
	Bytes int64 `json:"bytes"`
}

// Options are what the routes need.
type Options struct {
	// Admit returns why a request is refused, or nil.
	Admit       func(*http.Request) error
	Trusted     *transport.Networks
	BehindProxy bool
	Version     string
	Clock       clock.Clock
}

// API serves the routes.
type API struct {
	opts    Options
	sockets *session.Plane
	places  chan struct{}
}

// New adds the doctor's sockets to the group.
func New(group *session.Group, o Options) *API {
	return &API{opts: o, places: make(chan struct{}, atOnce),
		sockets: group.NewPlane(session.Options{Kind: "doctor", Outgoing: session.Text, MaxMessage: 64, MaxSessions: atOnce})}
}

// Routes adds the routes of the main listener.
func (a *API) Routes(mux transport.Router) {
	mux.Handle("GET "+EchoPath, a.admitted(a.echo))
	mux.Handle("GET "+StreamPath, a.admitted(a.placed(a.stream)))
	mux.Handle("POST "+SinkPath, a.admitted(a.placed(sink)))
	mux.Handle("GET "+SocketPath, a.admitted(a.socket))
}

type handler func(http.ResponseWriter, *http.Request) error

func (a *API) admitted(serve handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 { // also for a refusal, before which net/http reads some of the body
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout))
		}
		err := a.opts.Admit(r)
		if err == nil {
			err = serve(w, r)
		}
		if fault.Is(err, fault.Unauthenticated) {
			w.Header().Set("WWW-Authenticate", "Bearer")
		}
		if err != nil {
			transport.WriteError(w, r, err)
		}
	})
}

var errBusy = &fault.Error{Code: fault.Unavailable, Msg: "too many examinations at once", Retry: 5 * time.Second}

func (a *API) placed(serve handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		select {
		case a.places <- struct{}{}:
			defer func() { <-a.places }()
			return serve(w, r)
		default:
			return errBusy
		}
	}
}

// Peer is the other end of the request's connection.
func Peer(r *http.Request) netip.AddrPort {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	return netip.AddrPortFrom(peer.Addr().Unmap().WithZone(""), peer.Port())
}

func (a *API) echo(w http.ResponseWriter, r *http.Request) error {
	peer := Peer(r)
	transport.WriteJSON(w, r, http.StatusOK, Echo{Time: a.opts.Clock.Now(), Version: a.opts.Version, Peer: peer,
		SeenAs: transport.AddrKey(transport.ClientAddr(r.Context())), Forwarded: r.Header.Get("X-Forwarded-For") != "",
		Trusted: a.opts.Trusted.Contains(peer.Addr()), BehindProxy: a.opts.BehindProxy})
	return nil
}

// stream sends one event, is silent for the seconds of hold, and sends another.
func (a *API) stream(w http.ResponseWriter, r *http.Request) error {
	hold, err := strconv.Atoi(r.URL.Query().Get("hold"))
	if most := int(MaxHold.Seconds()); err != nil || hold < 0 || hold > most {
		return transport.Validation(transport.ValidationItem{Type: "value_error", Loc: []any{"query", "hold"},
			Msg: fmt.Sprintf("hold: must be a number of seconds from 0 to %d", most)}).With("field", "hold")
	}
	ctx, cancel := transport.Parked(r.Context())
	defer cancel()
	out := transport.NewStream(w, transport.StreamOptions{})
	out.Begin("text/event-stream", "no-store")
	tick := func() bool {
		data, _ := json.Marshal(Tick{a.opts.Clock.Now()}) // a time of our age always encodes
		fmt.Fprintf(out, "data: %s\n\n", data)
		return out.Flush() == nil
	}
	if tick() && loop.Sleep(ctx, a.opts.Clock, time.Duration(hold)*time.Second) {
		tick()
	}
	return nil
}

func sink(w http.ResponseWriter, r *http.Request) error {
	n, err := io.Copy(io.Discard, r.Body)
	if err != nil && !errors.As(err, new(*fault.Error)) {
		return fault.Wrap(fault.Invalid, err, "the request body broke off")
	}
	if err == nil {
		transport.WriteJSON(w, r, http.StatusOK, Sunk{n})
	}
	return err
}

// socket never pings. It answers the first message and closes.
func (a *API) socket(w http.ResponseWriter, r *http.Request) error {
	if !session.IsUpgrade(r) {
		w.Header().Set("Upgrade", "websocket")
		w.Header().Set("Connection", "Upgrade")
		return fault.New(fault.Incompatible, "this path speaks WebSocket only")
	}
	return a.sockets.Accept(w, r, transport.AddrKey(transport.ClientAddr(r.Context())), func(_ context.Context, s *session.Session) (session.Handler, error) {
		if _, _, err := s.ReadFirst(MaxHold); err != nil {
			return nil, err
		}
		return nil, s.Send([]byte("heard"))
	})
}
