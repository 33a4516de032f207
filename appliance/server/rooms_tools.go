package server

import (
	"context"

	"signalbox/appliance/room/operation"
	"signalbox/transport/roommcp"
)

// grantedTools are the MCP tools over the other planes. It is called when all planes are built.
func grantedTools(s *services) (tools []roommcp.GrantedTool) {
	for _, t := range s.api.Tools() {
		tools = append(tools, roommcp.GrantedTool{Name: t.Name, Description: t.Description, Properties: t.Properties, Required: t.Required,
			Effect: operation.Reads, Offered: t.Offered,
			Run: func(ctx context.Context, c roommcp.GrantedCall) (any, error) { return t.Call(ctx, c.Who, c.Args) }})
	}
	return append(tools, proposeTool(s), listProposalsTool(s), searchMessagesTool(s))
}
