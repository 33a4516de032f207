// Package grant keeps which room agents may read a project or the archive, and in which rooms. Nothing is cached, so a revoked
// grant fails the next call of any session.
package grant

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/store"
)

// Grant lets one agent read one project, or the archive, in one room.
type Grant struct {
	ID        uuid.UUID
	AgentID   uuid.UUID
	AgentName string
	Room      room.Ref
	ProjectID *uuid.UUID // nil: the archive
	Project   *string    // its slug
	CreatedBy string     // a Principal.ID
	CreatedAt time.Time

	projectNo *int64
}

// Service gives, lists and revokes grants. Safe for concurrent use.
type Service struct {
	st    store.Lane
	audit *audit.Log
	rooms *directory.Directory
}

// New returns the service.
func New(st store.Lane, log *audit.Log, rooms *directory.Directory) *Service {
	return &Service{st: st, audit: log, rooms: rooms}
}

// ErrMissing refuses an agent what it was not granted. It does not tell whether a project exists.
var ErrMissing = fault.New(fault.Forbidden, "you have no grant for that in this room; an admin can add one")

// Check returns ErrMissing unless the agent has the project, or with nil the archive, in a room that is not archived.
func Check(tx store.Reader, agentNo, roomNo int64, project *uuid.UUID) error {
	grants, err := selectInForce(tx, agentNo)
	if err == nil && !slices.ContainsFunc(grants, matching(roomNo, project)) {
		return ErrMissing
	}
	return err
}

func matching(roomNo int64, project *uuid.UUID) func(Grant) bool {
	return func(g Grant) bool {
		return g.Room.No == roomNo && optional.Value(g.ProjectID) == optional.Value(project)
	}
}

// AnyRoom asks Principal for the grants of all rooms. That decides which tools are listed, never what they return.
const AnyRoom = -1

// Principal returns the agent as a reader of what it is granted in the room. A run has the grants of its own room only.
func (s *Service) Principal(ctx context.Context, a room.Agent, roomNo int64) (access.Principal, error) {
	from := room.OriginOf(ctx)
	who := access.Principal{Kind: access.KindRoomAgent, ID: a.ID.String(), Name: a.Name, SourceIP: from.SourceIP, UserAgent: from.UserAgent}
	err := s.st.View(ctx, func(tx store.Reader) error {
		grants, err := selectInForce(tx, a.No)
		for _, g := range grants {
			if (roomNo == AnyRoom || roomNo == g.Room.No) && (a.Run == nil || a.Run.Room.No == g.Room.No) {
				who.Grants = append(who.Grants, access.RoomAgentGrant(g.ProjectID))
			}
		}
		return err
	})
	return who, err
}

// Request asks for one grant in each of the rooms.
type Request struct {
	Agent   room.Agent
	Rooms   []uuid.UUID
	Project string // slug; "": the archive
}

// Give makes all of the grants or none, and returns them with those that existed. by is who the giver is in rooms.
func (s *Service) Give(ctx context.Context, who access.Principal, by room.Actor, q Request) (out []Grant, err error) {
	err = s.st.Update(ctx, "grant a room agent", func(tx *store.Tx) error {
		target, err := grantable(tx, who.ID, q.Project)
		if err != nil {
			return err
		}
		had, err := selectInForce(tx, q.Agent.No)
		if err != nil {
			return err
		}
		for i, id := range q.Rooms {
			if slices.Contains(q.Rooms[:i], id) {
				continue
			}
			g := target
			if g.Room, err = roomOf(tx, by, q.Agent, id); err != nil {
				return err
			}
			if at := slices.IndexFunc(had, matching(g.Room.No, g.ProjectID)); at >= 0 {
				out = append(out, had[at])
				continue
			}
			if err := s.rooms.RestrictJoining(ctx, tx, by, id); err != nil {
				return err
			}
			g.ID, g.AgentID, g.AgentName, g.CreatedBy, g.CreatedAt = uuid.New(), q.Agent.ID, q.Agent.Name, who.ID, tx.Now()
			if err := insertGrant(tx, q.Agent.No, g); err != nil {
				return err
			}
			if err := s.record(tx, who, "room_grant.created", g); err != nil {
				return err
			}
			out = append(out, g)
		}
		return nil
	})
	return out, err
}

// grantable returns a Grant with only its project set, if the giver may grant that now. The refusal comes before NotFound, so
// that nobody finds out the slugs of others.
func grantable(tx store.Reader, giverID, slug string) (Grant, error) {
	giver, err := access.PrincipalByID(tx, giverID)
	if err != nil {
		return Grant{}, err
	}
	if slug == "" {
		return Grant{}, access.MayGrantRoomAgent(giver, nil)
	}
	p, err := access.ProjectBySlug(tx, slug, false)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return Grant{}, err
	}
	if refusal := access.MayGrantRoomAgent(giver, &p.ID); refusal != nil {
		return Grant{}, refusal
	}
	return Grant{ProjectID: &p.ID, Project: &p.Slug, projectNo: &p.No}, err
}

// roomOf finds an active room of the agent that the giver may know of.
func roomOf(tx store.Reader, by room.Actor, a room.Agent, id uuid.UUID) (room.Ref, error) {
	r, err := directory.Readable(tx, by, id)
	if err != nil {
		return room.Ref{}, err
	}
	if r.ArchivedAt != nil {
		return room.Ref{}, fault.Field("room_ids", "room %q is archived; unarchive it first", r.Name)
	}
	in, err := isMember(tx, r.No, a.No)
	if err == nil && !in {
		err = fault.Field("room_ids", "%s is not in room %q; add it first", a.Name, r.Name)
	}
	return r.Ref(), err
}

func administers(who access.Principal, g Grant, write bool) bool {
	return access.Authorize(who, "memberships", write, access.Admin, g.ProjectID) == nil
}

// List returns the grants of what the principal administers, by agent and room.
func (s *Service) List(ctx context.Context, who access.Principal) (out []Grant, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		out, err = selectAll(tx)
		return err
	})
	return slices.DeleteFunc(out, func(g Grant) bool { return !administers(who, g, false) }), err
}

// Revoke ends a grant. It needs no permission in the room: an admin can always take their project back.
func (s *Service) Revoke(ctx context.Context, who access.Principal, id uuid.UUID) error {
	return s.st.Update(ctx, "revoke a grant", func(tx *store.Tx) error {
		found, err := selectByID(tx, id)
		if err != nil {
			return err
		}
		if len(found) == 0 || !administers(who, found[0], true) {
			return fault.New(fault.NotFound, "grant not found")
		}
		if err := deleteGrant(tx, id); err != nil {
			return err
		}
		return s.record(tx, who, "room_grant.revoked", found[0])
	})
}

// record names the room by its id alone, since a project's auditors may not know of it.
func (s *Service) record(tx *store.Tx, who access.Principal, action string, g Grant) error {
	return access.Record(tx, s.audit, who, action, optional.Value(g.projectNo), "room_grant", g.ID.String(),
		map[string]any{"name": g.AgentName, "agent_id": g.AgentID, "room_id": g.Room.ID, "project": g.Project, "archive": g.Project == nil})
}
