package directory

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
)

// RoomQuery selects rooms.
type RoomQuery struct {
	// By is whose sight it is: what it may read by the ownership rule, and what it, or the person whose rights it has, is
	// in. Ignored with AgentNo or PersonNo.
	By room.Actor
	// AgentNo selects the rooms of an agent, PersonNo those of a person. 0: no such condition.
	AgentNo, PersonNo int64
	GroupNo           int64     // 0: any
	Member            uuid.UUID // a person who is in the room; uuid.Nil: no such condition
	IncludeArchived   bool
}

// Link is a link from one room to another.
type Link struct {
	Room      room.Ref
	Target    room.Room
	Label     string
	CreatedAt time.Time
}

// Reference is something outside that rooms point to (rooms H.4).
type Reference struct {
	No                              int64
	ID                              uuid.UUID
	Type, Name                      string
	Description, Instructions       string
	Value                           string
	OwnerNo                         int64 // 0: nobody
	ReadVisibility, WriteVisibility room.Visibility
	CreatedAt, UpdatedAt            time.Time
}

// owned is the reference as the ownership rule sees it.
func (r Reference) owned() room.Room {
	return room.Room{OwnerNo: r.OwnerNo, ReadVisibility: r.ReadVisibility, WriteVisibility: r.WriteVisibility}
}

// Scope says for whom a document is.
type Scope string

// The scopes. A document of scope agent is for the agent that made it.
const (
	ScopeRoom  Scope = "room"
	ScopeAgent Scope = "agent"
)

// Document is a text that a room keeps for its agents (rooms H.4).
type Document struct {
	No                        int64
	ID                        uuid.UUID
	Room                      room.Ref
	Name                      string
	Description, Instructions string
	Scope                     Scope
	Content                   string    // "" in lists without content
	Size                      int       // of the content, in bytes
	CreatedBy                 uuid.UUID // the agent that made it; uuid.Nil: a person
	CreatedAt, UpdatedAt      time.Time
}

// Group is a set of rooms under one name.
type Group struct {
	No          int64
	ID          uuid.UUID
	Name        string
	Description string
	Color       string
	ParentNo    int64 // 0: none; never changed, so there are no cycles
	OwnerNo     int64 // 0: nobody
	CreatedAt   time.Time
}
