package server

import (
	"cmp"
	"net"
	"net/http"
	"net/http/pprof"
	"slices"

	"signalbox/transport"
)

// bind takes the ports.
func (a *Appliance) bind() error {
	c := a.cfg
	a.metricsHandler = transport.NewMetricsHandler(a.registry, c.Metrics.AuthToken.Reveal())
	admin := make(chan *http.ServeMux, 1)
	go func() { admin <- a.adminRoutes() }() // hundreds of routes take milliseconds
	var err error
	cfg := transport.ServerConfig{
		Listen:        c.Server.Listen,
		TLS:           a.services.certificates.Config(),
		Handler:       transport.Below(c.Server.PathPrefix(), transport.Routed(a.routes(), a.front().Wrap)),
		AdminSocket:   c.AdminSocketPath(),
		AdminHandler:  transport.Routed(<-admin, a.adminFront().Wrap),
		Readiness:     a.readiness,
		DrainSessions: a.drain,
		Log:           a.log,
	}
	if c.Metrics.Enabled && c.Metrics.Listen != "" {
		cfg.MetricsListen, cfg.Metrics = c.Metrics.Listen, transport.Routed(a.metricsRoutes())
	}
	if a.server, err = transport.NewServer(cfg); err != nil {
		return err
	}
	if own := a.services.certificates; own.Own != nil {
		own.ownURL = c.Server.OwnURL(own.hostname, a.server.Addresses()[transport.ListenerMain])
	}
	a.listenerURL = a.Addresses()[AddressURL]
	a.listenerAddr = a.Addresses()[transport.ListenerMain]
	return nil
}

// URL is the address to show to people: server.public_url, or else the main listener's. Builders pass the method on and do not
// call it, because the listener is bound after them.
func (b *base) URL() string { return cmp.Or(b.cfg.Server.PublicURL, b.listenerURL) }

// AddressURL is the name, among the addresses, of the main listener's base URL.
const AddressURL = "url"

// Addresses returns every bound address by the listener's name, and the base URL of the main one under AddressURL. Where the
// server gets its own certificate, that URL has one of its names.
func (a *Appliance) Addresses() map[string]string {
	addresses := a.server.Addresses()
	scheme := "http"
	if a.cfg.Server.TLS() {
		scheme = "https"
	}
	host, port, err := net.SplitHostPort(addresses[transport.ListenerMain])
	if err != nil {
		return addresses
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "localhost"
	}
	addresses[AddressURL] = cmp.Or(a.services.certificates.ownURL, scheme+"://"+net.JoinHostPort(host, port))
	if public := a.cfg.Server.ACMEHosts; len(public) > 0 { // no order succeeds unless port 443 leads here
		addresses[AddressURL] = "https://" + public[0]
	}
	return addresses
}

// front is what every request of the main listener passes; adminFront is that of the admin socket, where no host is named
// and no proxy stands.
func (a *Appliance) front() transport.Front {
	f := a.adminFront()
	f.Answered = func(r *http.Request, status int) {
		for _, p := range a.planes {
			if p.answered != nil {
				p.answered(r, status)
			}
		}
	}
	f.Hosts, f.Trusted = a.cfg.Server.ServedHosts(), transport.NewNetworks(a.cfg.Server.TrustedProxies)
	f.APIFrom = a.doors.api.networks
	return f
}

func (a *Appliance) adminFront() transport.Front {
	return transport.Front{
		Log:          a.logOf("http"),
		Metrics:      a.doors.metrics,
		Version:      a.version,
		Bodies:       transport.NewBodies(a.bodyLimit, a.isUpload),
		WriteTimeout: a.writeTimeout,
	}
}

func (a *Appliance) isUpload(r *http.Request) bool {
	return slices.ContainsFunc(a.planes, func(p plane) bool { return p.isUpload != nil && p.isUpload(r) })
}

// bodyLimit finds the cap of a request's body, by its route.
func (a *Appliance) bodyLimit(r *http.Request) transport.BodyLimit {
	var largest transport.BodyLimit
	for _, p := range a.planes {
		if p.bodyLimit != nil {
			if limit, ok := p.bodyLimit(r); ok && limit.Bytes > largest.Bytes {
				largest = limit
			}
		}
	}
	return cmp.Or(largest, a.generalBodyLimit())
}

func (b *base) generalBodyLimit() transport.BodyLimit {
	return transport.BodyLimit{Bytes: b.cfg.Server.MaxPayloadSize.Bytes(), Origin: "the setting is server.max_payload_size"}
}

// bodyOfAtLeast is the cap of a route that needs so many bytes: the general one, where that is enough.
func (b *base) bodyOfAtLeast(bytes int64, origin string) transport.BodyLimit {
	if general := b.generalBodyLimit(); general.Bytes >= bytes {
		return general
	}
	return transport.BodyLimit{Bytes: bytes, Origin: origin}
}

// routes returns what the main listener serves.
func (a *Appliance) routes() *http.ServeMux {
	mux := http.NewServeMux()
	a.addRoutes(mux)
	return mux
}

func (a *Appliance) addRoutes(mux transport.Router) {
	a.readiness.Routes(mux)
	r := router{base: a.base, unguarded: mux, recordRefusal: a.services.access.RecordRefusal}
	for _, p := range a.planes {
		if p.routes != nil {
			p.routes(r)
		}
	}
	if m := a.cfg.Metrics; m.Enabled && m.Public {
		mux.Handle("GET /metrics", a.metricsHandler)
	}
}

// metricsRoutes returns what the metrics listener serves: metrics, health, and profiles of the running process, which never are
// on the main listener.
func (a *Appliance) metricsRoutes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", a.metricsHandler)
	a.readiness.Routes(mux)
	mux.Handle("GET /debug/pprof/", a.metricsHandler.Guard(http.HandlerFunc(pprof.Index)))
	mux.Handle("GET /debug/pprof/profile", a.metricsHandler.Guard(http.HandlerFunc(pprof.Profile)))
	mux.Handle("GET /debug/pprof/trace", a.metricsHandler.Guard(http.HandlerFunc(pprof.Trace)))
	return mux
}

// adminRoutes returns what the admin socket serves: no agent connects there.
func (a *Appliance) adminRoutes() *http.ServeMux {
	mux := http.NewServeMux()
	a.readiness.Routes(mux)
	for _, p := range a.planes {
		if p.adminRoutes != nil {
			p.adminRoutes(mux)
		}
	}
	return mux
}
