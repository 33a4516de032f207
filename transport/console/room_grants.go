package console

import (
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// archiveChoice stands among projects' slugs, which have no colon.
const archiveChoice = ":archive"

// grantChoices are what the visitor may grant.
func (v *visit) grantChoices() (choices []option) {
	for _, p := range v.projects {
		if id, err := uuid.Parse(p.ID); err == nil && access.MayGrantRoomAgent(v.who, &id) == nil {
			choices = append(choices, option{Value: p.Slug, Label: "Project " + p.Name})
		}
	}
	if access.MayGrantRoomAgent(v.who, nil) == nil {
		choices = append(choices, option{Value: archiveChoice, Label: "The archive"})
	}
	return choices
}

func grantForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPost, "/room-grants"); err != nil {
		return nil, err
	}
	var a shape.RoomAgentDetail
	if err := v.get(path("room-agents", v.PathValue("id")), &a); err != nil {
		return nil, err
	}
	f := &form{Title: "Grant access to " + a.Name, Cancel: v.url("room-agents", a.ID)}
	if len(a.Rooms) == 0 {
		f.Text = []string{"A grant works in named rooms. Add " + a.Name + " to a room first."}
		return f, nil
	}
	rooms := field{Name: "room_ids", Label: "In these rooms", Kind: "checkboxes"}
	for _, r := range a.Rooms {
		rooms.Options = append(rooms.Options, option{Value: r.ID, Label: r.Name})
	}
	f.Text = []string{"The agent gets read-only tools for a project’s tasks, failures, workers, queues and schedules, or for the archive’s jobs and copies. " +
		"It can also propose actions, which run only if a user approves them.",
		"Members of these rooms can learn whatever the agent can read, including task arguments, results and file names. So can " +
			"anybody who joins later, the members of a bridged channel, the agent’s owner, and whoever has its key."}
	f.Fields = []field{{Name: "project", Label: "What it can read", Kind: "select", Options: v.grantChoices(), Value: v.project.Slug}, rooms}
	f.Verb, f.CLI = "Grant access", cli("roomagents", "grants", "add", a.Name, "--project", v.project.Slug, "--room", a.Rooms[0].ID)
	f.Do = func() (*page, error) {
		body := shape.NewRoomGrants{AgentID: shape.UUID(a.ID), RoomIDs: shape.UUIDs(v.Form["room_ids"]), Project: v.value("project")}
		if body.Project == archiveChoice {
			body.Project, body.Archive = "", true
		}
		return done(f.Cancel, "Access granted."), v.call(http.MethodPost, "/room-grants", body, nil)
	}
	return f, nil
}

func revokeGrantForm(v *visit) (*form, error) {
	var grants []shape.RoomGrant
	if err := v.get("/room-grants", &grants); err != nil {
		return nil, err
	}
	for _, g := range grants {
		if g.ID != v.PathValue("id") {
			continue
		}
		target, back := path("room-grants", g.ID), v.url("room-agents", g.Agent.ID)
		return &form{Title: "Revoke grant", Verb: "Revoke grant", Danger: true, Cancel: back, CLI: cli("roomagents", "grants", "revoke", g.ID),
			Text: []string{g.Agent.Name + " can no longer read " + g.Target() + " in " + g.RoomName() + ". What it has posted stays."},
			Do:   v.sending(http.MethodDelete, target, done(back, "Grant revoked."))}, v.need(http.MethodDelete, target)
	}
	return nil, fault.New(fault.NotFound, "this grant has ended")
}
