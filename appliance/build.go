package appliance

import (
	"context"
	"fmt"
	"net/http"
	"net/http/pprof"
	"os"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/audit"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/secret"
	"signalbox/store"
	"signalbox/transport"
	"signalbox/transport/agentconn"
	"signalbox/transport/api"
	"signalbox/transport/roomhttp"
	"signalbox/transport/session"
)

// presence joins the sessions of both transports: WebSocket first, for it is what takes a command soonest.
type presence struct{ a *Appliance }

// Sessions lists the live sessions of an agent.
func (p presence) Sessions(agentID uuid.UUID) []command.SessionInfo {
	return append(p.a.websocket.Sessions(agentID), p.a.longpoll.Sessions(agentID)...)
}

// buildDomain makes the services of the agent plane.
func (a *Appliance) buildDomain(context.Context) (err error) {
	g := a.cfg.Agent
	a.metrics, err = newMetrics(a.registry, a)
	if err != nil {
		return err
	}
	a.refused = api.Refused{Agents: a.newRefusalBook("agent", "agent"), RoomAgents: a.newRefusalBook("rooms", "agent"),
		Daemons: a.newRefusalBook("archive", "daemon")}
	a.auditLog = audit.New(a.master.AuditKeys())
	a.auditDB = a.db
	if err := a.buildNotify(); err != nil {
		return err
	}
	a.directory = agent.NewDirectory(a.db, a.master, a.auditLog, a.hub,
		agent.DirectoryOptions{OfflineTimeout: g.OfflineTimeout.Std(), StalePruneDays: g.StalePruneDays,
			Trouble: a.metrics.trouble, ProjectChanged: a.projectChanged})
	a.commands = command.New(a.db, presence{a}, a.auditLog, a.hub,
		command.Options{Refused: a.refused.Agents, Timeout: g.CommandTimeout.Std(), RedispatchWindow: g.RedispatchWindow.Std(),
			RedispatchMinInterval: g.RedispatchMinInterval.Std(), Clock: a.clock, PurgeToken: a.purgeToken, Observer: a.metrics})
	a.commands.AddHook(timedOutCommands{a.notify.service})
	a.router, err = task.NewRouter(a.db, a.commands, a.hub,
		task.RouterOptions{ExtraPatterns: g.RedactionExtraKeyPatterns, Clock: a.clock, Observer: a.metrics, OnFailure: a.onFailure})
	if err != nil {
		return err
	}
	records := task.RecordsOptions{RetentionDays: g.EventRetentionDays, Clock: a.clock, Audit: a.auditLog}
	if a.records, err = task.NewRecords(a.db, records); err != nil {
		return err
	}
	a.upkeep.audit = a.db.Upkeep()
	a.upkeep.commands = command.New(a.db.Upkeep(), presence{a}, a.auditLog,
		a.hub, command.Options{Clock: a.clock})
	a.upkeep.records, err = task.NewRecords(a.db.Upkeep(), records)
	return err
}

func (a *Appliance) projectSecret(project uuid.UUID) secret.Bytes {
	return secret.ProjectSecret(a.master.Current.Reveal(), project)
}

func (a *Appliance) purgeToken(project uuid.UUID, queue string, depth int64) string {
	return secret.PurgeToken(a.projectSecret(project), queue, depth)
}

// Windows of the rate buckets (agents I.1).
const rateWindow = time.Minute

// buildTransport makes both agent transports and the operators' API on top of the services.
func (a *Appliance) buildTransport(context.Context) (err error) {
	g, srv := a.cfg.Agent, a.cfg.Server
	if a.sessions, err = session.NewGroup(a.clock, a.log.With().Str("part", "session").Logger(), a.registry); err != nil {
		return err
	}
	a.refusals = transport.NewRefusalWindow(a.clock, transport.RefusalRowWindow)
	a.allowAgent, a.allowAPI = transport.NewNetworks(srv.AgentIPAllowlist), transport.NewNetworks(srv.APIIPAllowlist)
	a.allowDashboard = transport.NewNetworks(srv.DashboardIPAllowlist)
	a.notifier = transport.NewServiceManager(a.opts.Getenv, os.Getpid())
	a.readiness = transport.NewReadiness(func(ctx context.Context) error {
		if err := a.db.Trouble(); err != nil { // it can be read and not written: a full disk
			return err
		}
		return a.db.View(ctx, func(store.Reader) error { return nil })
	})
	a.metricsHandler = transport.NewMetricsHandler(a.registry, a.cfg.Metrics.AuthToken.Reveal())
	connects, bulk := 0, 0 // zero admits everything
	if g.RateLimits {
		connects, bulk = g.ConnectRateLimit, g.BulkRateLimit
	}
	gate := &agentconn.Gate{Bucket: transport.NewRateBucket("agent-connect", connects, rateWindow, a.clock),
		Allow:    transport.NewAllowlist("agent", a.allowAgent, a.metrics.transport),
		Refusals: a.refusals, Refused: a.refused.Agents, Directory: a.directory, Log: a.log}
	connMetrics, err := agentconn.NewMetrics(a.registry)
	if err != nil {
		return err
	}
	services := agentconn.Services{Directory: a.directory, Router: a.router, Commands: a.commands, BulkRetries: a.bulkRetries, Hub: a.hub,
		Clock: a.clock, Log: a.log.With().Str("part", "agent").Logger(), Metrics: connMetrics}
	a.websocket = agentconn.NewWebSocket(a.sessions, gate, services, agentconn.WebSocketOptions{
		Version: wireVersion, Heartbeat: heartbeat, MaxFrame: int(g.FrameCap()), IdleTimeout: g.WSIdleTimeout.Std(),
		FirstFrame: g.WSFirstFrameTimeout.Std(), PerAgentCap: g.WSPerAgentCap, IngestQueue: g.WSIngestQueue,
		ProjectSecret: a.projectSecret})
	a.longpoll = agentconn.NewLongPoll(gate, services, agentconn.LongPollOptions{
		Limits:        agentconn.LPLimits{PerAgent: g.LongPollSessionsPerAgent, Total: g.LongPollSessions, Idle: g.LongPollSessionIdle.Std()},
		ProjectSecret: a.projectSecret})
	a.api = a.newAPI(bulk)
	return nil
}

// wireVersion is the version of the agent protocol's world that we speak for: agents compare its major and minor with
// their own and warn in their log when they differ.
const wireVersion = "1.13.0"

// heartbeat is what hello_ack asks for (agents B.3).
const heartbeat = 10 * time.Second

// front is what every request of the main listener passes; adminFront is that of the admin socket, where no host is named
// and no proxy stands.
func (a *Appliance) front() transport.Front {
	f := a.adminFront()
	f.Answered = roomhttp.WatchKeys(a.refused.RoomAgents)
	f.Hosts, f.Trusted = a.cfg.Server.AllowedHosts, transport.NewNetworks(a.cfg.Server.TrustedProxies)
	return f
}

func (a *Appliance) adminFront() transport.Front {
	return transport.Front{Log: a.log.With().Str("part", "http").Logger(), Metrics: a.metrics.transport,
		Bodies: transport.NewBodies(a.bodyLimit(), isUpload)}
}

// bodyLimit returns what finds the cap of a request's body, by its route.
func (a *Appliance) bodyLimit() func(*http.Request) transport.BodyLimit {
	srv, files := a.cfg.Server, a.rooms.media
	general := transport.BodyLimit{Bytes: srv.MaxPayloadSize.Bytes(), Origin: "the setting is server.max_payload_size"}
	atLeast := func(bytes int64, origin string) transport.BodyLimit {
		if general.Bytes >= bytes {
			return general
		}
		return transport.BodyLimit{Bytes: bytes, Origin: origin}
	}
	const raisable = "set server.max_payload_size above that to allow more"
	uploads := fmt.Sprintf("an upload may have %d files of %d bytes each (room.media_size)", files.MaxFiles(), files.MaxFile())
	texts := fmt.Sprintf("a message may have %d bytes (room.message_size), a document %d", a.cfg.Room.MessageSize.Bytes(), directory.MaxDocument)
	return func(r *http.Request) transport.BodyLimit {
		switch {
		case r.URL.Path == agentconn.EventsPath:
			return transport.BodyLimit{Bytes: srv.EventsBodyLimit.Bytes(), Origin: "the setting is server.events_body_limit"}
		case isUpload(r):
			return transport.BodyLimit{Bytes: roomhttp.UploadLimit(files.MaxFile(), files.MaxFiles()), Origin: uploads}
		case takesSchedules(r):
			return atLeast(scheduleBodyLimit, raisable)
		case takesRoomTexts(r):
			return atLeast(a.roomBodyLimit(), texts)
		case strings.HasSuffix(r.URL.Path, "/bulk-retry-requests"):
			return atLeast(bulkRetryBody, raisable)
		default:
			return general
		}
	}
}

// bulkRetryBody is the largest request for a bulk retry: 10,000 task ids of 200 characters, with room for what holds them.
const bulkRetryBody = 4 << 20

// routes are those of the main listener.
func (a *Appliance) routes() *http.ServeMux {
	mux := http.NewServeMux()
	a.addRoutes(mux)
	return mux
}

// metricsRoutes are those of the metrics listener: metrics, health, and profiles of the running process, which never are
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

// adminRoutes are those of the admin socket: no agent connects there.
func (a *Appliance) adminRoutes() *http.ServeMux {
	mux := http.NewServeMux()
	a.readiness.Routes(mux)
	a.api.Routes(mux)
	return mux
}
