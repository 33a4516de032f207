package roommcp

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/grant"
	"signalbox/appliance/room/operation"
)

// GrantedTool is a tool over another plane, for agents with a grant and for API keys.
type GrantedTool struct {
	Name, Description string
	Properties        map[string]any // JSON schemas of the arguments, without room_id
	Required          []string
	Effect            operation.Effect
	NeedsNoGrant      bool                            // it reads only the room
	Offered           func(who access.Principal) bool // whether it is listed, and may be called
	Run               func(ctx context.Context, c GrantedCall) (any, error)
}

// GrantedCall is one call of a GrantedTool. Agent and Room are zero for an API key.
type GrantedCall struct {
	Agent room.Agent
	Room  room.Ref
	Who   access.Principal // an agent has its grants in Room
	Args  json.RawMessage  // an object, which the tool validates
}

func (t GrantedTool) offeredTo(who access.Principal) bool {
	return (t.NeedsNoGrant || who.Kind != access.KindRoomAgent || len(who.Grants) > 0) && t.Offered(who)
}

func (t GrantedTool) describe(withRoom bool) *mcp.Tool {
	properties := map[string]any{}
	maps.Copy(properties, t.Properties)
	if withRoom {
		properties["room_id"] = map[string]string{"type": "string", "description": "Id or name of the room in which you were asked: " +
			"its grants apply, and what you learn must stay there. Leave out for the room you are connected to."}
	}
	schema := map[string]any{"type": "object", "properties": properties, "additionalProperties": false}
	if len(t.Required) > 0 {
		schema["required"] = t.Required
	}
	return &mcp.Tool{Name: t.Name, Description: t.Description, InputSchema: schema, Annotations: annotations(t.Effect)}
}

// addGranted adds the tools to a server whose callers have sessions, or to one whose callers have none.
func (s *Server) addGranted(to *mcp.Server, sessions bool) {
	tools := s.svc.Granted()
	for _, t := range tools {
		handler := s.toolWithoutSession(func(ctx context.Context, who caller, p *mcp.CallToolParamsRaw) (any, error) {
			return s.callGranted(ctx, t, who, operation.Call{Agent: who.agent}, p)
		})
		if sessions {
			handler = s.tool(func(ctx context.Context, c *session, who caller, p *mcp.CallToolParamsRaw) (any, error) {
				return s.callGranted(ctx, t, who, c.callBy(who), p)
			})
		}
		s.addTool(to, t.describe(sessions), nil, handler)
	}
	to.AddReceivingMiddleware(func(next mcp.MethodHandler) mcp.MethodHandler {
		return func(ctx context.Context, method string, req mcp.Request) (mcp.Result, error) {
			res, err := next(ctx, method, req)
			if list, ok := res.(*mcp.ListToolsResult); ok && err == nil {
				if err := s.hideUnoffered(ctx, req, list, tools); err != nil {
					return nil, err
				}
			}
			return res, err
		}
	})
}

func (s *Server) hideUnoffered(ctx context.Context, req mcp.Request, list *mcp.ListToolsResult, tools []GrantedTool) error {
	c, err := callerOf(req)
	if err != nil {
		return err
	}
	who, err := s.principal(ctx, c, grant.AnyRoom)
	list.CacheScope = "private"
	list.Tools = slices.DeleteFunc(list.Tools, func(listed *mcp.Tool) bool {
		i := slices.IndexFunc(tools, func(t GrantedTool) bool { return t.Name == listed.Name })
		if i >= 0 {
			return !tools[i].offeredTo(who)
		}
		return c.fewTools && !slices.Contains(conversationTools, listed.Name)
	})
	return err
}

// principal reads the caller's permissions as they are now.
func (s *Server) principal(ctx context.Context, c caller, roomNo int64) (access.Principal, error) {
	if c.apiKey != nil {
		return c.apiKey()
	}
	return s.svc.Grants.Principal(ctx, c.agent, roomNo)
}

func (s *Server) callGranted(ctx context.Context, t GrantedTool, who caller, from operation.Call, p *mcp.CallToolParamsRaw) (_ any, err error) {
	c := GrantedCall{Agent: who.agent, Args: p.Arguments}
	refusal := fault.New(fault.Forbidden, "this API key may not use %s", t.Name)
	if who.apiKey == nil {
		var named string
		if named, c.Args, err = takeString(c.Args, "room_id"); err != nil {
			return nil, err
		}
		if c.Room, err = s.svc.Operations.RoomOf(ctx, from, named); err != nil {
			return nil, err
		}
		refusal = grant.ErrMissing
	}
	if c.Who, err = s.principal(ctx, who, c.Room.No); err != nil {
		return nil, err
	}
	if !t.offeredTo(c.Who) {
		return nil, refusal
	}
	return t.Run(ctx, c)
}

// takeString separates an argument that this package handles from the tool's own.
func takeString(args json.RawMessage, name string) (value string, rest json.RawMessage, err error) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(args, &fields) != nil {
		return "", nil, fault.Field("arguments", "must be a JSON object")
	}
	if v, given := fields[name]; given && json.Unmarshal(v, &value) != nil {
		return "", nil, fault.Field(name, "must be a string")
	}
	delete(fields, name)
	rest, err = json.Marshal(fields)
	return value, rest, err
}
