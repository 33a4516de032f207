package api

import (
	"context"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/explain"
	"signalbox/transport/api/shape"
)

// setArchived archives a room or opens it again.
func (a *API) setArchived(c *actorCall, change func(context.Context, room.Actor, uuid.UUID) (room.Room, error)) (shape.RoomDetail, error) {
	r, err := change(c.ctx, c.by, c.id("id"))
	if err != nil {
		return shape.RoomDetail{}, err
	}
	return a.detail(c.ctx, c.by, &r)
}

// roomPolicy says of every agent of a room who of the others may address it.
func (a *API) roomPolicy(c *roomCall) (out shape.RoomPolicies, err error) {
	members, people, err := a.Rooms.Directory.Members(c.ctx, c.room.ID)
	if err != nil {
		return out, err
	}
	var senders []room.Actor
	for i := range people {
		senders = append(senders, people[i].Person.Actor())
	}
	for i := range members {
		senders = append(senders, members[i].Agent.Actor())
	}
	agents := each(members, func(m *room.Member) shape.RoomPolicy {
		p := shape.RoomPolicy{AgentID: m.Agent.ID.String(), Name: m.Agent.Name, Addressable: explain.Addressable(&m.Agent),
			OpenCommand: openCommand(c.by, &m.Agent), Senders: []shape.Admitted{}, PolicyWarnings: m.Agent.Policy.Warnings()}
		for _, s := range senders {
			if s.Kind != room.KindAgent || s.No != m.Agent.No {
				p.Senders = append(p.Senders, shape.Admitted{Kind: string(s.Kind), ID: s.ID.String(), Name: s.Name,
					Admitted: m.Agent.Policy.Admits(&c.room, s, &m.Agent)})
			}
		}
		return p
	})
	return shape.RoomPolicies{RoomID: c.room.ID.String(), Agents: agents}, nil
}

// maxMatches bounds what resolve answers with.
const maxMatches = 10

// matcher collects what a text names: by its whole name or id, or else by the beginning of its id.
type matcher struct {
	text, hex       string
	exact, begins   []shape.Named
	connectionsOnly bool // ids are any texts, not UUIDs
	anyCase         bool // names are the same in any case
}

func newMatcher(text string) *matcher {
	m := &matcher{text: text, hex: strings.ToLower(strings.ReplaceAll(text, "-", ""))}
	if len(m.hex) < 4 || strings.Trim(m.hex, "0123456789abcdef") != "" {
		m.hex = ""
	}
	return m
}

func (m *matcher) add(id, name string, names ...string) {
	hit := shape.Named{ID: id, Name: name}
	for _, n := range append(names, id) {
		if n == m.text || m.anyCase && strings.EqualFold(n, m.text) {
			m.exact = append(m.exact, hit)
			return
		}
	}
	if m.hex != "" && strings.HasPrefix(strings.ReplaceAll(id, "-", ""), m.hex) || m.connectionsOnly && len(m.text) >= 4 && strings.HasPrefix(id, m.text) {
		m.begins = append(m.begins, hit)
	}
}

func (m *matcher) matches() []shape.Named {
	out := m.exact
	if len(out) == 0 {
		out = m.begins
	}
	if out == nil {
		return []shape.Named{}
	}
	return out[:min(len(out), maxMatches)]
}

// resolveNamed finds what a name, an email, an id or the beginning of an id stands for.
func (a *API) resolveNamed(c *actorCall, q shape.ResolveNameQuery) (out shape.Matches, err error) {
	m := newMatcher(q.Text)
	if err := a.match(c, q.Kind, m); err != nil {
		return out, err
	}
	return shape.Matches{Matches: m.matches()}, nil
}

func (a *API) match(c *actorCall, kind string, m *matcher) error {
	switch kind {
	case "room":
		rooms, err := a.Rooms.Directory.Rooms(c.ctx, c.by, allRooms)
		for i := range rooms {
			m.add(rooms[i].ID.String(), rooms[i].Name, rooms[i].Name)
		}
		if err != nil || !c.by.PublicOnly || mayInRooms(c.who, true, access.Operator) != nil {
			return err
		}
		return a.matchPostable(c.ctx, c.by, m)
	case "room_agent":
		return a.eachRoomAgent(c.ctx, c.by, func(ag *room.Agent) error {
			m.add(ag.ID.String(), ag.Name, ag.Name)
			return nil
		})
	case "person":
		m.anyCase = true
		if !seesAllRooms(c.by) && access.Authorize(c.who, "users", false, access.Viewer, nil) != nil {
			if c.by.Guest { // adds nobody to a room, so has nobody to look up
				return nil
			}
			m.hex = "" // ids begin with the time, so their beginnings would list everybody
		}
		people, err := a.Rooms.Identity.People(c.ctx)
		for i := range people {
			m.add(people[i].ID.String(), people[i].Name, people[i].Name, people[i].Email)
		}
		return err
	case "registration_key":
		if err := mayInRooms(c.who, false, access.Admin); err != nil {
			return err
		}
		keys, err := a.Rooms.Identity.Keys(c.ctx, ownedBy(c.by), false)
		for i := range keys {
			m.add(keys[i].ID.String(), keys[i].Label, keys[i].Label)
		}
		return err
	default:
		m.connectionsOnly = true
		infos, err := a.ownConnections(c.ctx, c.by, a.Rooms.Connections.All())
		for _, i := range infos {
			m.add(i.ConnectionID, i.AgentName)
		}
		return err
	}
}

// matchPostable finds the private rooms in which a key may only post. It takes no prefix of an id, which would list their names.
func (a *API) matchPostable(ctx context.Context, by room.Actor, m *matcher) error {
	rooms, err := a.Rooms.Directory.RoomsOfPerson(ctx, by.No, true)
	m.hex = ""
	for _, r := range rooms {
		if r.HiddenFrom(by) {
			m.add(r.ID.String(), r.Name, r.Name)
		}
	}
	return err
}

// errNoConnection is an id that no live connection has.
var errNoConnection = fault.New(fault.NotFound, "no live connection has this id")
