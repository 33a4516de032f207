package server

import (
	"context"
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/command"
	"signalbox/transport"
	"signalbox/transport/agentconn"
)

// wireVersion is the version of the agent protocol's world that we speak for: agents compare its major and minor with
// their own and warn in their log when they differ.
const wireVersion = "1.13.0"

// heartbeat is what hello_ack asks for (agents B.3).
const heartbeat = 10 * time.Second

func (p *agents) buildTransports() error {
	g := p.cfg.Agent
	gate := &agentconn.Gate{
		Bucket:    p.rateBucket("agent-connect", g.ConnectRateLimit),
		Allow:     p.doors.agents.list,
		Refusals:  p.doors.refusals,
		Refused:   p.refused,
		Directory: p.directory,
		Audit:     p.access.RecordRefusal,
		Log:       p.log,
	}
	connMetrics, err := agentconn.NewMetrics(p.registry)
	if err != nil {
		return err
	}
	services := agentconn.Services{
		Directory:   p.directory,
		Router:      p.router,
		Commands:    p.commands,
		BulkRetries: p.bulkRetries,
		Hub:         p.hub,
		Clock:       p.clock,
		Log:         p.logOf("agent"),
		Metrics:     connMetrics,
	}
	p.websocket = agentconn.NewWebSocket(p.sessions, gate, services, agentconn.WebSocketOptions{
		Version:       wireVersion,
		Heartbeat:     heartbeat,
		MaxFrame:      int(g.FrameCap()),
		IdleTimeout:   g.WSIdleTimeout.Std(),
		FirstFrame:    g.WSFirstFrameTimeout.Std(),
		PerAgentCap:   g.WSPerAgentCap,
		CommitDelay:   g.CommitDelay.Std(),
		IngestQueue:   g.WSIngestQueue,
		Dropped:       p.notices.Dropped,
		ProjectSecret: p.projectSecret,
	})
	p.longpoll = agentconn.NewLongPoll(gate, services, agentconn.LongPollOptions{
		Limits: agentconn.LPLimits{
			PerAgent: g.LongPollSessionsPerAgent,
			Total:    g.LongPollSessions,
			Idle:     g.LongPollSessionIdle.Std(),
		},
		ProjectSecret: p.projectSecret,
	})
	return nil
}

// Sessions implements command.Presence. WebSockets come first, because they take a command soonest.
func (p *agents) Sessions(agentID uuid.UUID) []command.SessionInfo {
	return append(p.websocket.Sessions(agentID), p.longpoll.Sessions(agentID)...)
}

func (p *agents) routes(r router) {
	r.unguarded.Handle(agentconn.WebSocketPath, p.websocket)
	p.longpoll.Routes(r.watched(p.doors.agents))
}

func (p *agents) bodyLimit(r *http.Request) (transport.BodyLimit, bool) {
	limit := transport.BodyLimit{Bytes: p.cfg.Server.EventsBodyLimit.Bytes(), Origin: "the setting is server.events_body_limit"}
	return limit, r.URL.Path == agentconn.EventsPath
}

// answerWait is the longest wait for agents to answer what they were handed, before their sessions are closed.
const answerWait = 3 * time.Second

// quiesce hands no more commands over, and waits for the answers to those that cannot be sent twice.
func (p *agents) quiesce(ctx context.Context) {
	wait, cancel := context.WithTimeout(ctx, shareOfDrain(ctx, answerWait))
	defer cancel()
	if n := p.commands.Quiesce(wait); n > 0 {
		p.log.Warn().Int("commands", n).Msg("agents have not responded to commands that cannot be sent twice; they will time out unless they finish")
	}
}

func (p *agents) closeTransports(context.Context) error {
	p.websocket.Close()
	return nil
}
