package api

import (
	"context"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
)

// actor returns who the caller is in rooms. People and their keys act as that person, and ownership decides. Other keys and
// the admin socket act as the operator person, with an admin's rights that this person alone does not have: scope and role have
// decided for them. The context carries the caller to the audit rows.
func (a *API) actor(c *call) (context.Context, room.Actor, error) {
	from := room.Origin{Principal: c.who.ID, SourceIP: c.who.SourceIP, UserAgent: c.who.UserAgent}
	if c.who.Kind == access.KindAPIKey {
		from.KeyName = c.who.Name
	}
	ctx := room.WithOrigin(c.Context(), from)
	p, err := a.actingPerson(ctx, c.who)
	by := p.Actor()
	by.Admin = by.Admin || !c.who.Personal()
	by.PublicOnly = c.who.PublicRoomsOnly()
	return ctx, by, err
}

func (a *API) actingPerson(ctx context.Context, who access.Principal) (room.Person, error) {
	if who.Personal() {
		return a.Rooms.Identity.Person(ctx, who.PersonID)
	}
	return a.Rooms.Identity.Operator(ctx)
}

func (rt route) inRooms() bool {
	return rt.resource == roomsResource || rt.resource == access.PublicRooms
}

// seesRooms reports whether the caller may read at least public rooms.
func seesRooms(who access.Principal) bool {
	return who.Kind == access.KindPerson || access.Authorize(who, access.PublicRooms, false, access.Viewer, nil) == nil
}

func seesAllRooms(by room.Actor) bool { return by.Admin && !by.PublicOnly }

// mayInRooms checks a right in rooms. Only keys need one.
func mayInRooms(who access.Principal, write bool, role access.Role) error {
	if who.Kind == access.KindPerson {
		return nil
	}
	return access.Authorize(who, roomsResource, write, role, nil)
}

// createsInRooms reports whether the route creates a room, an agent or a key. The services refuse that to guests; the guard
// knows it too, so that the console does not offer it.
func (rt route) createsInRooms() bool {
	return rt.resource == roomsResource && rt.status == http.StatusCreated && !strings.Contains(rt.path, "{")
}

// agentSeen finds an agent that the caller may know of.
func (a *API) agentSeen(c *call, id uuid.UUID) (room.Agent, error) {
	ctx, by, err := a.actor(c)
	if err != nil {
		return room.Agent{}, err
	}
	return a.Rooms.Identity.AgentSeenBy(ctx, by, id)
}

// ownedBy is the person to whose things the actor is held; 0 for an admin.
func ownedBy(by room.Actor) int64 {
	if by.Admin {
		return 0
	}
	return by.OwnerNo
}

// mayHear refuses the messages of a room to those who only know of it, as the gateway does.
func (a *API) mayHear(ctx context.Context, by room.Actor, r room.Room) error {
	if r.ClosedTo(by) {
		return room.ErrClosed
	}
	if by.Admin {
		return nil
	}
	in, err := a.Rooms.Directory.PersonIn(ctx, r.No, by.No)
	if err == nil && !in {
		return fault.New(fault.Forbidden, "only people in room %q can read its messages", r.Name)
	}
	return err
}

// hearing finds the room of the path for a caller who may read its messages. Ask again between reading and sending them: the
// read may be ahead of the caller's removal.
func (a *API) hearing(c *call) (room.Room, error) {
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return r, err
	}
	return r, a.mayHear(ctx, by, r)
}

// sight is which rooms a caller may know of. Answers about agents and connections leave the others out.
type sight struct {
	by    room.Actor
	rooms map[string]bool // by id; not read for a caller who sees all
}

func (a *API) sightOf(c *call) (sight, error) {
	ctx, by, err := a.actor(c)
	s := sight{by: by, rooms: map[string]bool{}}
	if err != nil || seesAllRooms(by) {
		return s, err
	}
	rooms, err := a.Rooms.Directory.Rooms(ctx, by, allRooms)
	for i := range rooms {
		s.rooms[rooms[i].ID.String()] = true
	}
	return s, err
}

func (s sight) sees(id uuid.UUID) bool { return seesAllRooms(s.by) || s.rooms[id.String()] }

func (s sight) manages(g *room.Agent) bool {
	return !s.by.PublicOnly && (s.by.Admin || g.OwnerNo != 0 && g.OwnerNo == s.by.OwnerNo)
}

// policy is whole for whoever may change it.
func (s sight) policy(g *room.Agent) *room.Policy {
	if s.manages(g) {
		return g.Policy
	}
	return g.Policy.WithoutRooms(func(id string) bool { return !s.rooms[strings.ToLower(id)] })
}
