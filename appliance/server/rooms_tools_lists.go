package server

import (
	"cmp"
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/proposal"
	"signalbox/appliance/room/operation"
	"signalbox/appliance/room/reading"
	"signalbox/transport/api/bind"
	"signalbox/transport/roommcp"
)

const toolPageSize = 20

var cursorProperty = map[string]any{"type": "string", "description": "next_cursor of the previous page"}

func isRoomAgent(who access.Principal) bool { return who.Kind == access.KindRoomAgent }

func bindArguments(args []byte, into any) error {
	doc, err := rawjson.Parse(args)
	if err != nil {
		return fault.Field("arguments", "must be a JSON object")
	}
	defer doc.Release()
	problems := bind.Body(doc.Root(), into, false).Problems
	if len(problems) > 0 {
		return fault.Field(problems[0].Field, "%s", problems[0].Rule)
	}
	return nil
}

// bindPage decodes a tool's arguments, of which cursor is a field, and returns the id in that.
func bindPage(args []byte, into any, cursor *string) (uuid.UUID, error) {
	if err := bindArguments(args, into); err != nil {
		return uuid.Nil, err
	}
	id, err := uuid.Parse(*cursor)
	if err != nil && *cursor != "" {
		return uuid.Nil, fault.Field("cursor", "invalid; use next_cursor from the previous page")
	}
	return id, nil
}

func toolPage(name string, rows []map[string]any, next uuid.UUID) map[string]any {
	return map[string]any{name: rows, "next_cursor": uuid.NullUUID{UUID: next, Valid: next != uuid.Nil}}
}

func searchMessagesTool(s *services) roommcp.GrantedTool {
	return roommcp.GrantedTool{Name: "search_messages", Effect: operation.Reads, NeedsNoGrant: true, Offered: isRoomAgent,
		Description: "Search a room's messages and file names, newest first. Returns excerpts; read_context with since and before " +
			"gives the full text. While next_cursor is set, older messages remain to be searched.",
		Required: []string{"q"},
		Properties: map[string]any{"cursor": cursorProperty,
			"q": map[string]any{"type": "string", "description": "Words that must all occur, in any case"}},
		Run: func(ctx context.Context, c roommcp.GrantedCall) (any, error) {
			var in struct {
				Text   string `json:"q"`
				Cursor string `json:"cursor"`
			}
			before, err := bindPage(c.Args, &in, &in.Cursor)
			if err != nil {
				return nil, err
			}
			if len(in.Text) > 500 {
				return nil, fault.Field("q", "must be at most 500 bytes")
			}
			found, err := s.rooms.reading.Search(ctx, c.Agent.Actor(),
				reading.SearchQuery{Text: in.Text, RoomNo: c.Room.No, Before: before, Limit: toolPageSize})
			rows := []map[string]any{}
			for _, hit := range found.Hits {
				rows = append(rows, map[string]any{"message_id": hit.ID, "thread_id": cmp.Or(hit.ThreadID, hit.ID),
					"sender": hit.SenderName, "at": hit.At, "excerpt": hit.Excerpt})
			}
			return toolPage("messages", rows, found.Next), err
		}}
}

// listProposalsTool shows only what the cards tell every member of the room.
func listProposalsTool(s *services) roommcp.GrantedTool {
	return roommcp.GrantedTool{Name: "list_proposals", Effect: operation.Reads, Offered: isRoomAgent,
		Description: "List a room's proposals, newest first, with their state, who decided, and the outcome.",
		Properties: map[string]any{"cursor": cursorProperty,
			"pending": map[string]any{"type": "boolean", "description": "Only those that wait for approval"}},
		Run: func(ctx context.Context, c roommcp.GrantedCall) (any, error) {
			var in struct {
				Pending bool   `json:"pending"`
				Cursor  string `json:"cursor"`
			}
			before, err := bindPage(c.Args, &in, &in.Cursor)
			if err != nil {
				return nil, err
			}
			var state proposal.State
			if in.Pending {
				state = proposal.Pending
			}
			page, err := s.proposals.Page(ctx, c.Room.No, before, state, toolPageSize+1)
			var next uuid.UUID
			if len(page) > toolPageSize {
				page = page[:toolPageSize]
				next = page[toolPageSize-1].ID
			}
			rows := []map[string]any{}
			for _, p := range page {
				rows = append(rows, map[string]any{"message_id": p.ID, "agent": p.AgentName, "action": p.Action, "title": p.Title,
					"state": p.State, "decided_by": p.DeciderName, "outcome": p.Outcome, "expires_at": p.ExpiresAt})
			}
			return toolPage("proposals", rows, next), err
		}}
}
