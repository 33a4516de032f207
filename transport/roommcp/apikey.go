package roommcp

import (
	"net/http"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/secret"
)

const keyInstructions = "Read-only tools for the task queues and the archive of a Signalbox server. Begin with get_status."

// newKeyMCP serves API keys. They are in no room, so they get neither a session nor the operations of rooms.
func (s *Server) newKeyMCP() *mcp.Server {
	server := mcp.NewServer(s.implementation(), &mcp.ServerOptions{Instructions: keyInstructions,
		Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}}})
	s.addGranted(server, false)
	return server
}

// bringsAPIKey reports whether a request has something that looks like an API key, at the path that takes one.
func bringsAPIKey(r *http.Request) bool {
	key, _ := access.ParseBearer(r.Header.Get("Authorization"))
	return strings.HasPrefix(key, secret.APIKeyPrefix) && r.PathValue("agent_id") == ""
}

func (s *Server) admitAPIKey(r *http.Request) (c caller, done func(), err error) {
	c.apiKey = func() (access.Principal, error) { return s.svc.APIKey(r) }
	_, err = c.apiKey()
	return c, func() {}, err
}
