package roommcp

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"net/http"

	"github.com/google/uuid"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/transport"
)

// connectionID is the id of the connection of the session that a host knows by this id. It is how a host finds its session
// after a restart, without session ids being stored or listed.
func connectionID(sessionID string) string {
	return "mcp-" + uuid.NewHash(sha256.New(), uuid.Nil, []byte(sessionID), 8).String()
}

// Revive gives every MCP connection that outlived a restart a session again. Call it once, before the first request.
func (s *Server) Revive(ctx context.Context) {
	for _, kept := range s.svc.Connections.All() {
		if kept.Transport != Transport {
			continue
		}
		if err := s.revive(ctx, kept); err != nil {
			s.log(err).Str("agent", kept.AgentName).Msg("MCP session not revived; its host will have to begin a new one")
		}
	}
}

// revivedVersion is a version of the protocol that has sessions. Hosts name their own with each request.
const revivedVersion = "2025-06-18"

// revive repeats the host's handshake, which is the only way to have the SDK's handler make a session.
func (s *Server) revive(ctx context.Context, kept connection.Info) error {
	who := caller{agent: room.Agent{No: kept.AgentNo, ID: kept.AgentID, Name: kept.AgentName}, kept: &kept}
	ctx = context.WithValue(ctx, callerKey{}, who)
	hello := &mcp.InitializeParams{ProtocolVersion: revivedVersion}
	if d := kept.Declared; d.Artifact != nil && d.Version != nil {
		hello.ClientInfo = &mcp.Implementation{Name: *d.Artifact, Version: *d.Version}
	}
	if isShared(kept.ConnectionID) {
		c, done, err := s.shared(ctx, who, hello.ClientInfo)
		if err == nil {
			c.hosts.Add(2) // how many there were is not kept
			done()
		}
		return err
	}
	id, err := s.repeat(ctx, "", "initialize", hello)
	if err != nil {
		return err
	}
	s.revived[kept.ConnectionID] = id
	if kept.Memo != "" {
		_, err = s.repeat(ctx, id, methodSetLevel, map[string]string{"level": kept.Memo})
	}
	return err
}

// repeat makes a call in the host's place, and returns the session id of the answer.
func (s *Server) repeat(ctx context.Context, sessionID, method string, params any) (string, error) {
	body, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": method, "method": method, "params": params})
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithCancel(ctx) // as with a real request, this ends what the SDK has started for it
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "/mcp", bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"},
		headerSession: {sessionID}, "Authorization": {"Bearer none"}} // verified reads the context, not the key
	w := transport.NewRecorder()
	if s.handler.ServeHTTP(w, r); w.Status >= http.StatusBadRequest {
		return "", fault.New(fault.Internal, "%s was answered with %d", method, w.Status)
	}
	return w.Header().Get(headerSession), nil
}

// toRevived points a request for a session of an earlier run at the SDK's session that stands for it now.
func (s *Server) toRevived(r *http.Request) {
	if id := s.revived[connectionID(r.Header.Get(headerSession))]; id != "" {
		r.Header.Set(headerSession, id)
	}
}

// keepLevel saves the log level that the host has set, so that its notifications go on after a restart.
func (c *session) keepLevel(ctx context.Context, req mcp.Request) {
	//lint:ignore SA1019 the versions of the protocol that have sessions have logging too
	p, ok := req.GetParams().(*mcp.SetLoggingLevelParams)
	if !ok || p == nil {
		return
	}
	c.mu.Lock()
	if level := *clip(string(p.Level)); level != c.memo {
		if c.memo = level; c.stream != nil {
			c.stream.Keep(level)
		}
	}
	c.mu.Unlock()
	_ = c.srv.svc.Connections.Commit(ctx, c.agentNo) // notifications are only hints: a wait has the same events
}
