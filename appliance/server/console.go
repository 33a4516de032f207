package server

import (
	"cmp"
	"context"
	"net/http"

	"signalbox/appliance/savedview"
	"signalbox/transport"
	"signalbox/transport/console"
)

// buildConsole makes the web console, a client of the REST API.
func buildConsole(_ context.Context, b *base, s *services) (plane, error) {
	var rehearsal *console.Rehearsal
	if b.cfg.Rehearsal() {
		rehearsal = &console.Rehearsal{Command: cmp.Or(b.command, "signalbox")}
	}
	c, err := console.New(console.Options{
		API:        s.api,
		Accounts:   s.accounts,
		OIDC:       oidcClient(b),
		Proxy:      authProxy(b.cfg.ProxyAuth),
		KeysFrom:   b.doors.api.list,
		Proxied:    b.cfg.Server.BehindProxy,
		Hub:        b.hub,
		SavedViews: savedview.New(b.db),
		Origin:     b.cfg.Server.PublicOrigin(),
		PathPrefix: b.cfg.Server.PathPrefix(),
		Version:    b.version,
		Archive:    b.cfg.Archive.Enabled,
		Demo:       b.demo,
		Rehearsal:  rehearsal,
		Clock:      b.clock,
		Log:        b.logOf("console"),
	})
	if err != nil {
		return plane{}, err
	}
	b.db.OnCommit(func() {
		c.Changed()
		s.watcher.Changed()
	})
	return plane{
		rehearsable: true,
		bodyLimit: func(r *http.Request) (transport.BodyLimit, bool) {
			return transport.BodyLimit{Bytes: console.MaxForm, Origin: "use the command line for more"}, console.TakesLargeForm(r)
		},
		routes: func(r router) {
			r.unguarded.HandleFunc("/{$}", c.Root)
			c.Routes(r.behind(b.doors.people, transport.WriteError))
		},
	}, nil
}
