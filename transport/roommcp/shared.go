package roommcp

import (
	"context"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// From this version on the protocol has no sessions, and nothing tells two copies of a program apart. So the hosts that have
// one agent's key and one client name share a session here.
const sessionlessVersion = "2026-07-28"

const (
	sharedSuffix = "-shared" // of the connection id of such a session
	memoMoved    = "moved"   // its memo, once it has been in more than one room
)

func isShared(connectionID string) bool { return strings.HasSuffix(connectionID, sharedSuffix) }

// shared finds or opens the session of a sessionless request. It counts the request until done is called.
func (s *Server) shared(ctx context.Context, who caller, client *mcp.Implementation) (c *session, done func(), err error) {
	name := who.agent.ID.String()
	if client != nil {
		name += client.Name
	}
	id := connectionID(name) + sharedSuffix
	if who.kept != nil {
		id = who.kept.ConnectionID
	}
	s.mu.Lock()
	c, known := s.sessions[id]
	if !known {
		if c, err = s.add(id, id, nil, who, client); err != nil {
			s.mu.Unlock()
			return nil, nil, err
		}
	}
	if who.kept == nil {
		c.noteRequest()
	}
	done = c.count(true)
	s.mu.Unlock()
	if !known {
		s.start(ctx, c, who.agent)
	}
	return c, done, nil
}

// discovered notes that a sessionless host has started.
func (s *Server) discovered(ctx context.Context, req *mcp.ServerRequest[*mcp.DiscoverParams]) error {
	who, err := callerOf(req)
	if err != nil || !who.sessionless {
		return err
	}
	c, done, err := s.shared(ctx, who, req.ClientInfo())
	if err != nil {
		return err
	}
	defer done()
	c.hosts.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.knows, c.more = newHostMemory(), false
	c.restartParts()
	return nil
}

// roomInDoubt reports whether another host may have moved the session since the caller connected it to a room. A post without a
// room could then reach the wrong people.
func (c *session) roomInDoubt() bool {
	if c.mcp != nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteMove()
	return c.memo == memoMoved && c.hosts.Load() != 1
}

// noteMove remembers, also over a restart, that a shared session has changed rooms. The lock is held.
func (c *session) noteMove() {
	if c.mcp != nil || c.stream == nil || c.memo == memoMoved {
		return
	}
	for _, id := range c.stream.Info().Rooms {
		if c.firstRoom == nil {
			c.firstRoom = &id
		} else if id != *c.firstRoom {
			c.memo = memoMoved
			c.stream.Keep(c.memo)
		}
	}
}
