package console

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room/explain"
	"signalbox/transport/api/agentenv"
	"signalbox/transport/api/shape"
)

type roomAgentSetup struct {
	shape.RoomAgentDetail
	Room       *shape.AgentRoom
	Connection *shape.Connection
	Said       *shape.Item // its latest message in the room
	Told       bool        // the visitor is told of its refusals

	// Only in the response that has its new key.
	Reach                           reach
	Key, JSON, Claude, Curl, Switch string
	Runner, RunnerWithKey           string
}

func newRoomAgentForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPost, "/room-agents"); err != nil {
		return nil, err
	}
	address, err := v.address()
	if err != nil {
		return nil, err
	}
	var agents, rooms []shape.Named
	if err := errors.Join(v.get("/room-agents", &agents), v.get("/rooms", &rooms)); err != nil {
		return nil, err
	}
	name := freeName("assistant", "assistant", func(name string) bool {
		return slices.ContainsFunc(agents, func(a shape.Named) bool { return strings.EqualFold(a.Name, name) })
	})
	room := field{Name: "room", Label: "Room", Value: "plaza", Required: true, Help: "A room that does not exist yet is created."}
	for _, r := range rooms[:min(len(rooms), pageRows)] {
		room.Options = append(room.Options, option{Value: r.Name})
	}
	return &form{Title: "New room agent", Verb: "Register agent", Cancel: v.url("room-agents"), CLI: cli("roomagents", "register", name, "--out", name+".env"),
		Text: []string{"A room agent is an AI assistant or a bot with a name and a key. Next you get the lines to copy, for an MCP host such " +
			"as Claude Code or Cursor, or for a client made for Switch."},
		Fields: []field{
			{Name: "name", Label: "Name", Value: name, Required: true, Help: "People address it as @name."},
			room,
			{Name: "open", Kind: "checkbox", Label: "Everybody in its rooms may address it, except guests",
				Help: "Otherwise it receives all messages, but only you can address it."},
			addressField(address, "the agent"),
			{Name: "description", Label: "Description", Advanced: true}},
		Do: func() (*page, error) { return v.registerRoomAgent(address.Authority, rooms) }}, nil
}

func (v *visit) registerRoomAgent(authority *shape.Authority, rooms []shape.Named) (*page, error) {
	r, err := reachOf(v.value("address"), authority)
	if err != nil {
		return nil, err
	}
	rooms = slices.DeleteFunc(rooms, func(r shape.Named) bool {
		return r.ID != v.value("room") && !strings.EqualFold(r.Name, v.value("room"))
	})
	if len(rooms) > 1 {
		return nil, fault.Field("room", "several rooms have this name: use the id")
	}
	var made shape.RegisteredAgent
	body := shape.NewRoomAgent{Name: v.value("name"), Description: v.value("description"), Open: v.value("open") != ""}
	if err := v.call(http.MethodPost, "/room-agents", body, &made); err != nil {
		return nil, err
	}
	var room shape.Named
	ids := []shape.UUID{shape.UUID(made.Agent.ID)}
	if len(rooms) == 1 {
		err = v.call(http.MethodPost, path("rooms", rooms[0].ID, "agents"), shape.AddRoomAgents{AgentIDs: ids}, &room)
	} else {
		err = v.call(http.MethodPost, "/rooms", shape.NewRoom{Name: v.value("room"), AgentIDs: ids}, &room)
	}
	if err != nil { // nobody has seen its key, and it would keep the name from the next try
		if left := v.call(http.MethodDelete, path("room-agents", made.Agent.ID), nil, nil); left != nil || fault.CodeOf(err) == fault.Internal {
			return nil, errors.Join(left, err)
		}
		if field, rule := fault.FieldOf(err); field == "name" {
			return nil, fault.Field("room", "%s", rule)
		}
		return nil, fault.Field("room", "%s", fault.Message(err))
	}
	made.Agent.Rooms = []shape.AgentRoom{{ID: room.ID, Name: room.Name}}
	return roomAgentKeyPage(made, r)
}

// roomAgentKeyPage shows a new key in the lines to copy.
func roomAgentKeyPage(made shape.RegisteredAgent, r reach) (*page, error) {
	d := roomAgentSetup{RoomAgentDetail: made.Agent, Told: true, Reach: r, Key: made.APIKey}
	if len(d.Rooms) > 0 {
		d.Room = &d.Rooms[0]
	}
	return &page{View: "room-agent-setup", Data: &d, Title: "Connect " + d.Name,
		Lead: "Copy what you need before you leave: the key is shown only once."}, d.writeLines()
}

const mcpHello = `{"jsonrpc":"2.0","id":1,"method":"initialize","params":{"protocolVersion":"2025-06-18","capabilities":{},` +
	`"clientInfo":{"name":"curl","version":"1"}}}`

func (d *roomAgentSetup) writeLines() error {
	url, bearer := d.Reach.URL+"/mcp?tools=conversation", "Bearer "+d.Key
	type server struct {
		Type    string            `json:"type"`
		URL     string            `json:"url"`
		Headers map[string]string `json:"headers"`
	}
	text, err := json.MarshalIndent(map[string]any{"mcpServers": map[string]server{"rooms": {"http", url, map[string]string{"Authorization": bearer}}}}, "", "  ")
	d.JSON = string(text)
	d.Claude = "claude mcp add --transport http rooms " + agentenv.Quote(url) + " --header " + agentenv.Quote("Authorization: "+bearer)
	d.Curl = d.Reach.SaveAuthority() + "curl -sS --fail-with-body " + agentenv.Quote(url)
	if d.Reach.PEM != "" {
		d.Curl += " --cacert signalbox-ca.pem"
	}
	d.Curl += " -d '" + mcpHello + "' -H @- <<'END'\nAuthorization: " + bearer +
		"\nContent-Type: application/json\nAccept: application/json, text/event-stream\nEND"
	for _, pair := range [][2]string{{"API_ENDPOINT", d.Reach.URL}, {"API_TOKEN", d.Key}, {"AGENT_ID", d.ID}} {
		d.Switch += "export SWITCH_" + pair[0] + "=" + agentenv.Quote(pair[1]) + "\n"
	}
	file := agentenv.Quote(d.Name + ".env")
	run := "signalbox roomagents run --env-file " + file
	if d.Reach.PEM != "" {
		run += " --ca-file signalbox-ca.pem"
	}
	d.Runner = "(umask 077; cat > " + file + ") <<'END'\n" + d.Switch + "END\n" + run + " --trusted -- echo Hello"
	d.RunnerWithKey = run + " --conversation --env ANTHROPIC_API_KEY -- ./answer.sh"
	return err
}

// roomAgentSetupPage is the progress alone. The page with the key cannot be made again, and takes its progress from here.
func roomAgentSetupPage(v *visit) (*page, error) {
	var d roomAgentSetup
	if err := v.get(path("room-agents", v.PathValue("id")), &d.RoomAgentDetail); err != nil {
		return nil, err
	}
	d.Told = v.mayManageAgent(d.RoomAgent)
	var open []shape.Connection
	if err := v.getIfAllowed(apiQuery("/connections", shape.ConnectionsQuery{Agent: shape.UUID(d.ID)}), &open); err != nil {
		return nil, err
	}
	for i := range open {
		if open[i].Attached && (d.Connection == nil || open[i].OpenedAt.Std().After(d.Connection.OpenedAt.Std())) {
			d.Connection = &open[i]
		}
	}
	if len(d.Rooms) > 0 {
		d.Room = &d.Rooms[0]
		var said shape.ItemPage
		if err := v.getIfAllowed(apiQuery(path("rooms", d.Room.ID, "messages"), shape.MessagesQuery{Limit: pageRows}), &said); err != nil {
			return nil, err
		}
		for i, item := range said.Items {
			if item.Kind == "message" && item.Sender.ID == d.ID && !item.Automatic {
				d.Said = &said.Items[i]
			}
		}
	}
	return &page{View: "room-agent-setup", Data: &d, Title: "Connect " + d.Name, Live: true, CLI: cli("roomagents", "show", d.Name),
		Crumbs: []link{{Label: "Room agents", URL: v.url("room-agents")}, {Label: d.Name, URL: v.url("room-agents", d.ID)}}}, nil
}

// InRoom reports whether the agent hears the room.
func (d *roomAgentSetup) InRoom() bool {
	return d.Room != nil && d.Connection != nil && d.Room.ReactsTo != explain.ByNobody
}
