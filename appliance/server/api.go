package server

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/maker"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/store"
	"signalbox/transport"
	"signalbox/transport/api"
	"signalbox/transport/api/shape"
	"signalbox/transport/archivejoin"
)

// buildAPI makes the operators' REST API over the services of all planes.
func buildAPI(_ context.Context, b *base, s *services) (plane, error) {
	g := b.cfg.Agent
	s.api = api.New(apiServices(b, s), api.Options{
		Allow:             b.doors.api.list,
		Refusals:          b.doors.refusals,
		URL:               b.URL,
		URLIsPublic:       b.cfg.Server.PublicURL != "",
		Authority:         func() *shape.Authority { return s.certificates.authority(&b.cfg.Server) },
		Redactor:          b.redactor,
		Acts:              b.auditLog,
		Bulk:              b.rateBucket("bulk", g.BulkRateLimit),
		ChannelTests:      b.rateBucket("channel-tests", g.ChannelTestRateLimit),
		DefaultPage:       g.DefaultPageSize,
		MaxPage:           g.MaxPageSize,
		Epoch:             b.db.Epoch(),
		Rehearsal:         b.cfg.Rehearsal(),
		KnownAgentVersion: wireVersion,
		Clock:             b.clock,
		Log:               b.logOf("api"),
	})
	return plane{
		rehearsable: true,
		bodyLimit: func(r *http.Request) (transport.BodyLimit, bool) {
			needed := s.api.Client().BodyLimit(r)
			return b.bodyOfAtLeast(needed, "set server.max_payload_size above that to allow more"), needed > 0
		},
		routes:      func(r router) { s.api.Routes(r.unguarded) },
		adminRoutes: s.api.Routes,
	}, nil
}

func apiServices(b *base, s *services) api.Services {
	all := api.Services{
		Accounts:      s.accounts,
		Access:        s.access,
		Directory:     s.agents.directory,
		Commands:      s.agents.commands,
		BulkRetries:   s.agents.bulkRetries,
		Records:       s.agents.records,
		Failures:      s.agents.failures,
		Trends:        s.agents.trends,
		Brokers:       s.agents.brokers,
		Rules:         s.agents.rules,
		Fires:         s.agents.fires,
		Schedules:     s.agents.schedules,
		Presence:      s.agents,
		Notifications: s.notifications.service,
		Makers:        maker.New(b.db),
		Audit:         checkedAudit{b.auditLog.Bind(b.db), b},
		Capacity:      s.capacity,
		MasterSecret:  b.secrets,
		Recovery:      s.backups.recoveryKits(),
		Pruning:       s.settings,
		System:        system{b, s},
		Attention:     s.attention,
		Held:          s.held,
		Proposals:     s.proposals,
		Upkeep:        checkedDatabase{b.db, b},
		Backups:       s.backups.directory,
		Drill:         s.backups.verify,
		OwnBackup:     s.backups.own,
		Offsite:       s.backups.offsite,
		TakeOver: func(ctx context.Context, record func(offsite.Owner) error) (offsite.Owner, error) {
			return s.takeOver(ctx, b.db, record)
		},
		UseReplica: s.ownership.UseReplica,
		Hub:        b.hub,
		Refused: api.Refused{
			Agents:     s.agents.refused,
			RoomAgents: s.rooms.refused,
			Daemons:    s.archive.refused,
		},
		Rooms: api.RoomServices{
			Identity:    s.rooms.identity,
			Directory:   s.rooms.directory,
			Grants:      s.rooms.grants,
			Timeline:    s.rooms.timeline,
			Reading:     s.rooms.reading,
			Feed:        s.rooms.feed,
			Connections: s.rooms.connections,
			Media:       s.rooms.media,
			Questions:   s.rooms.questions,
			Editor:      s.rooms.editor,
			Bridges:     s.rooms.bridges,
		},
	}
	if b.cfg.Archive.Enabled {
		all.Archive = api.Archive{
			Daemons:   s.archive.daemons,
			Commands:  s.archive.commands,
			Inventory: s.archive.inventory,
			Copies:    s.archive.copies,
			Routes:    s.archive.routes,
			Jobs:      s.archive.jobs,
			Previews:  s.archive.preflight,
			Batches:   s.archive.batches,
			Policies:  s.archive.policies,
			Backups:   s.archive.backups,
			Token:     s.archive.token,

			Invitations: s.archive.invitations,
			JoinLink:    func(address string) (archivejoin.Link, error) { return b.joinLink(s.certificates, address) },
		}
	}
	return all
}

// system tells how the process is.
type system struct {
	*base
	*services
}

// Status looks at files, tables in memory and counts of rows; it fails only when the database cannot be read.
func (s system) Status(ctx context.Context) (api.Status, error) {
	st := api.Status{
		Version:    s.version,
		StartedAt:  s.start,
		StorePath:  s.db.Path(),
		WebSockets: s.agents.websocket.Count(),
		LongPolls:  s.agents.longpoll.Count(),
		Degraded:   []string{},
	}
	var err error
	if st.StoreBytes, err = fileSize(s.db.Path()); err != nil {
		return api.Status{}, fault.Wrap(fault.Internal, err, "the database file cannot be read")
	}
	if st.WALBytes, err = fileSize(s.db.Path() + "-wal"); err != nil {
		return api.Status{}, fault.Wrap(fault.Internal, err, "the write-ahead log cannot be read")
	}
	if st.RoomAgents, st.Rooms, err = s.rooms.roomCounts(ctx); err != nil {
		return api.Status{}, err
	}
	st.DiskFreeBytes, st.DiskBytes, _ = store.DiskSpace(s.db.Path()) // some file systems do not tell
	if st.Capacity, err = s.capacity.Report(ctx); err != nil {
		return api.Status{}, err
	}
	st.Certificates = ShowCertificates(s.certificates.States())
	st.MediaBytes = s.rooms.media.Used()
	st.SchemaVersion = s.db.SchemaVersion()
	st.Backup = s.backups.schedule.Status()
	if reason := s.readiness.Reason(ctx); reason != "" {
		st.Degraded = append(st.Degraded, reason)
	}
	st.Degraded = append(st.Degraded, s.degradedBy(ctx)...)
	return st, nil
}

func fileSize(path string) (int64, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil // the log is there only while it is needed
	}
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
