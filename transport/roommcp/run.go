package roommcp

import (
	"context"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/room/operation"
)

const runInstructions = "You were started to answer one message, and are already in its room. Your final output is posted as the " +
	"reply: do not post it with a tool too."

// newRunMCP serves the holders of run tokens. They get the operations and no session, so they have no connection that could take a
// room or a mention from their runner.
func (s *Server) newRunMCP() *mcp.Server {
	server := mcp.NewServer(s.implementation(), &mcp.ServerOptions{Instructions: runInstructions,
		Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}}})
	for _, op := range s.svc.Operations.Operations() {
		if op.ForRuns {
			s.addTool(server, toolOf(op), op.Erasable,
				s.toolWithoutSession(func(ctx context.Context, who caller, p *mcp.CallToolParamsRaw) (any, error) {
					return s.call(ctx, op, who, operation.Call{Agent: who.agent}, p)
				}))
		}
	}
	s.addGranted(server, false)
	return server
}
