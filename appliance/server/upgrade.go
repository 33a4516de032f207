package server

import (
	"context"
	"time"

	"github.com/rs/zerolog"

	"signalbox/store"
	"signalbox/transport"
	"signalbox/transport/certs"
)

// ExtendStart returns what keeps the service manager waiting, and informed, while a database is migrated.
func ExtendStart(manager *transport.ServiceManager, log zerolog.Logger) func(store.Progress) {
	return func(p store.Progress) {
		status := p.String()
		if p.Over {
			status = ""
		}
		if err := manager.Starting(status); err != nil {
			log.Warn().Err(err).Msg("could not extend the service manager's start timeout")
		}
	}
}

// standIn answers on the appliance's listeners from the beginning of a migration until the appliance binds them, so that
// probes and people can tell a long upgrade from a dead server.
type standIn struct {
	*base
	extend func(store.Progress)
	tried  bool
	server *transport.Server
	served chan error
}

// standInGrace is how long the stand-in's last answers may take.
const standInGrace = time.Second

// migrating is store.Options.Migrating.
func (s *standIn) migrating(p store.Progress) {
	s.extend(p)
	if s.tried {
		return
	}
	s.tried = true
	// If a port is taken, the appliance's own bind ends the start with the right words.
	if err := s.serve(); err != nil {
		s.log.Warn().Err(err).Msg("nothing answers /readyz while the database is migrated")
	}
}

func (s *standIn) serve() (err error) {
	c, answers := s.cfg, transport.Migrating()
	cfg := transport.ServerConfig{Listen: c.Server.Listen, Handler: transport.Below(c.Server.PathPrefix(), answers),
		AdminSocket: c.AdminSocketPath(), AdminHandler: answers, Log: s.log}
	if c.Metrics.Enabled {
		cfg.MetricsListen, cfg.Metrics = c.Metrics.Listen, answers
	}
	if loaded, err := s.loadCertificates(s.readAuthority); err == nil {
		cfg.TLS = loaded.Config()
	} else {
		s.log.Warn().Err(err).Msg("the main listener stays closed while the database is migrated")
		cfg.Listen = ""
	}
	if s.server, err = transport.NewServer(cfg); err != nil {
		return err
	}
	s.served = make(chan error, 1)
	go func() { s.served <- s.server.Serve() }()
	return nil
}

// readAuthority makes none: whether that may be done is written in the database.
func (s *standIn) readAuthority(names []string) (*certs.Own, error) {
	place := AuthorityPlace(s.cfg)
	a, err := place.Read()
	if err != nil {
		return nil, err
	}
	return certs.NewOwn(place, a, names, s.clock, s.logOf("tls"))
}

// leave frees the listeners.
func (s *standIn) leave() {
	if s.server == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), standInGrace)
	defer cancel()
	_ = s.server.Shutdown(ctx) // whoever is cut off was only being told to come back
	<-s.served
	s.server = nil
}

func (a *Appliance) pruneSnapshots(ctx context.Context) (int, error) {
	return a.db.PruneSnapshots(ctx, a.services.backups.schedule.Proven())
}
