package server

import (
	"context"
	"net/http"
	"net/netip"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/audit"
	"signalbox/appliance/config"
	"signalbox/transport"
	"signalbox/transport/session"
)

// doors are the allowlists of the main listener, which all planes share.
type doors struct {
	agents, api, people door
	refusals            *transport.RefusalWindow // of audit rows about refused addresses
	metrics             *transport.Metrics
}

// door is an allowlist with the networks that a reload replaces.
type door struct {
	list     *transport.Allowlist
	networks *transport.Networks
}

func newDoors(b *base) (*doors, error) {
	m, err := transport.NewMetrics(b.registry)
	if err != nil {
		return nil, err
	}
	newDoor := func(surface string, networks *transport.Networks) door {
		return door{list: transport.NewAllowlist(surface, networks, m), networks: networks}
	}
	c := b.cfg.Server
	return &doors{
		agents:   newDoor("agent", transport.NewNetworks(c.AgentIPAllowlist)),
		api:      newDoor("api", transport.NewNetworks(c.APIIPAllowlist)),
		people:   newDoor("dashboard", transport.NewNetworks(c.DashboardIPAllowlist)),
		refusals: transport.NewRefusalWindow(b.clock, transport.RefusalRowWindow),
		metrics:  m,
	}, nil
}

// Windows of the rate buckets (agents I.1).
const rateWindow = time.Minute

// rateBucket admits so many requests in a window, or all when rate limits are turned off.
func (b *base) rateBucket(name string, limit int) *transport.RateBucket {
	if !b.cfg.Agent.RateLimits {
		limit = 0
	}
	return transport.NewRateBucket(name, limit, rateWindow, b.clock)
}

// router takes the routes of the main listener. A plane has to say how each is guarded.
type router struct {
	*base
	// unguarded is for routes that check their allowlist themselves, because their protocol says at which point.
	unguarded     transport.Router
	recordRefusal func(context.Context, audit.Entry) error
}

// behind puts routes behind an allowlist. refuse answers in the form of their protocol.
func (rt router) behind(d door, refuse func(http.ResponseWriter, *http.Request, error)) transport.Router {
	return transport.RouterFunc(func(pattern string, h http.Handler) {
		rt.unguarded.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if denied := rt.whileAllowed(w, r, d.list, h); denied != nil {
				if err := d.list.RecordDenied(r, rt.doors.refusals, rt.recordRefusal); err != nil {
					rt.log.Warn().Err(err).Msg("audit row of a refused address not written")
				}
				refuse(w, r, denied)
			}
		})
	})
}

// watched is for routes that refuse outsiders themselves: it only ends the polls that a reload shuts out.
func (rt router) watched(d door) transport.Router {
	return transport.RouterFunc(func(pattern string, h http.Handler) {
		rt.unguarded.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet || !d.list.Allows(transport.ClientAddr(r.Context())) {
				h.ServeHTTP(w, r)
			} else if denied := rt.whileAllowed(w, r, d.list, h); denied != nil {
				transport.WriteError(w, r, denied)
			}
		})
	})
}

// allowlistsKey is woken when the allowlists have been replaced.
type allowlistsKey struct{}

// whileAllowed serves a request for as long as its address is on the list. It returns the refusal if that is still to be sent.
func (b *base) whileAllowed(w http.ResponseWriter, r *http.Request, list *transport.Allowlist, h http.Handler) error {
	addr := transport.ClientAddr(r.Context())
	held, err := right.Hold(r.Context(), b.hub, b.clock, allowlistsKey{}, func(context.Context) (time.Time, error) {
		return time.Time{}, list.Check(addr)
	})
	if err != nil {
		return err
	}
	defer held.Release()
	err = transport.Guarded(w, r, held, func(w http.ResponseWriter, r *http.Request) error {
		h.ServeHTTP(w, r)
		return nil
	})
	if err != nil && session.IsUpgrade(r) { // the reload may have looked before this socket was there
		b.closeDeniedSockets()
	}
	return err
}

// setAllowlists replaces the allowlists and ends whatever is open to an address that they shut out.
func (b *base) setAllowlists(c *config.Config) {
	b.doors.agents.networks.Set(c.Server.AgentIPAllowlist)
	b.doors.api.networks.Set(c.Server.APIIPAllowlist)
	b.doors.people.networks.Set(c.Server.DashboardIPAllowlist)
	b.hub.Wake(access.AccessKey{})
	b.hub.Wake(allowlistsKey{})
	b.closeDeniedSockets()
}

// closeDeniedSockets holds the sockets of workers, room agents and daemons to the agents' allowlist.
func (b *base) closeDeniedSockets() {
	for _, s := range b.sessions.Sessions() {
		addr, _ := netip.ParseAddr(s.Peer()) // an unknown address is the zero one, which is on no list
		if !b.doors.agents.networks.Allows(addr) {
			s.Close(session.Denied)
		}
	}
}
