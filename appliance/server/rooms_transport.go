package server

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/operation"
	"signalbox/transport"
	"signalbox/transport/gateway"
	"signalbox/transport/roomapi"
	"signalbox/transport/roomconn"
	"signalbox/transport/roomhttp"
	"signalbox/transport/roommcp"
)

// buildTransports makes what room agents connect to.
func (p *rooms) buildTransports(s *services) {
	log := p.logOf("rooms")
	delivered := roomconn.NewMetrics(p.registry)
	p.streams = roomconn.New(p.sessions, roomconn.Services{
		Agents:   p.identity,
		Registry: p.connections,
		Feed:     p.feed,
		Clients:  p.timeline,
		Clock:    p.clock,
		Log:      log,
		Metrics:  delivered,
		Refused:  p.refused,
	}, roomconn.Options{Version: p.version, RemoveSSE: !p.cfg.Room.SSE})
	table := operation.New(operation.Services{
		Directory:   p.directory,
		Identity:    p.identity,
		Timeline:    p.timeline,
		Feed:        p.feed,
		Connections: p.connections,
		Media:       p.media,
		Bridges:     p.bridges,
		Questions:   p.questions,
		Version:     p.version,
	})
	p.agents = roomapi.New(roomapi.Services{
		Identity:    p.identity,
		Operations:  table,
		Timeline:    p.timeline,
		Media:       p.media,
		Connections: p.connections,
	}, roomapi.Options{Version: p.version, Log: log})
	if p.cfg.Room.MCP {
		p.mcp = roommcp.New(roommcp.Services{
			Identity:    identity.WithRunTokens{Identity: p.identity},
			Operations:  table,
			Connections: p.connections,
			Feed:        p.feed,
			Orders:      p.timeline,
			Grants:      p.grants,
			// Closures, because the REST API is built later.
			Granted: func() []roommcp.GrantedTool { return grantedTools(s) },
			APIKey:  func(r *http.Request) (access.Principal, error) { return s.api.Authenticate(r) },
		}, roommcp.Options{
			Version: p.version,
			Clock:   p.clock,
			Log:     log,
			Metrics: delivered,
			MaxBody: max(p.roomBodyLimit(), p.cfg.Server.MaxPayloadSize.Bytes()),
		})
	}
}

func (p *rooms) routes(r router) {
	p.streams.Routes(r.behind(p.doors.agents, p.streams.Refuse))
	p.agents.Routes(r.behind(p.doors.agents, roomhttp.WriteError))
	if p.mcp != nil {
		p.mcp.Routes(r.behind(p.doors.agents, roomhttp.WriteError))
	}
}

// bodyLimits returns what finds the cap of uploads and of texts.
func (p *rooms) bodyLimits() func(*http.Request) (transport.BodyLimit, bool) {
	files := p.media
	uploads := fmt.Sprintf("an upload may have %d files of %d bytes each (room.media_size)", files.MaxFiles(), files.MaxFile())
	texts := fmt.Sprintf("a message may have %d bytes (room.message_size), a document %d", p.cfg.Room.MessageSize.Bytes(), directory.MaxDocument)
	return func(r *http.Request) (transport.BodyLimit, bool) {
		if isUpload(r) {
			return transport.BodyLimit{Bytes: roomhttp.UploadLimit(files.MaxFile(), files.MaxFiles()), Origin: uploads}, true
		}
		return p.bodyOfAtLeast(p.roomBodyLimit(), texts), takesRoomTexts(r)
	}
}

// isUpload reports whether a request brings files.
func isUpload(r *http.Request) bool {
	return roomapi.IsUpload(r) || gateway.IsUpload(r) || r.Method == http.MethodPost && mediaOfPeople.MatchString(r.URL.Path)
}

var mediaOfPeople = regexp.MustCompile(`^/(api/v1|console)/rooms/[^/]+/media$`)

// takesRoomTexts reports whether a request may bring what rooms keep: messages, documents, instructions, profiles. Signing in
// is not among them, since it is open to everybody.
func takesRoomTexts(r *http.Request) bool {
	path := r.URL.Path
	switch path {
	case "/agents", "/mcp", "/api/v1/rooms", "/api/v1/room-agents":
		return true
	}
	for _, prefix := range []string{"/agents/", "/gateway/", "/api/v1/rooms/", "/api/v1/room-agents/", "/console/rooms/"} {
		if strings.HasPrefix(path, prefix) {
			return !strings.HasPrefix(path, "/gateway/auth/")
		}
	}
	return false
}

// roomBodyLimit is the cap of a body that brings the largest text there is: JSON makes up to three times as much of
// letters, and of control characters more than anybody means.
func (p *rooms) roomBodyLimit() int64 {
	return 3*max(p.cfg.Room.MessageSize.Bytes(), directory.MaxDocument) + 64<<10
}

// mcpSessions counts the open MCP sessions.
func (p *rooms) mcpSessions() int {
	if p.mcp == nil {
		return 0
	}
	return p.mcp.Sessions()
}

// drainMCP ends the MCP sessions.
func (p *rooms) drainMCP(ctx context.Context) error {
	if p.mcp == nil {
		return nil
	}
	return p.mcp.Drain(ctx)
}
