package route

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

const (
	source = pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE
	target = pb.ParticipantRole_PARTICIPANT_ROLE_TARGET
)

// Route is what is stored of a route. Of its message only the options, keys and addresses change.
type Route struct {
	No      int64
	ID      uuid.UUID
	Name    string
	Message *pb.Route
	State   pb.RouteState // as judged last
	// Broken: the histories of control and a daemon disagree. Only a new route helps.
	Broken    bool
	Error     *pb.ErrorDetail
	CreatedAt time.Time
	UpdatedAt time.Time
	RemovedAt time.Time // when a person removed it; its daemons may still have to be told
	Source    Daemon
	Target    Daemon
}

// Streams reports whether the daemons can talk to each other over it, as backups need.
func (r *Route) Streams() bool { return len(archive.StreamWays(r.Message.GetWays())) > 0 }

// Daemon is what routes look at of a daemon.
type Daemon struct {
	Ref    archive.DaemonRef
	Name   string
	Online bool
}

// Side is one side of a route, once its daemon was asked to create it.
type Side struct {
	RouteNo      int64
	Role         pb.ParticipantRole
	Daemon       archive.DaemonRef
	Creation     uuid.UUID // the CreateRoute that opened the sequence
	Latest       uuid.UUID // the create or update command that readiness must follow
	LatestNo     int64     // number of that command
	Accepted     bool      // it was acknowledged ACCEPTED
	Nonce        string    // of its probe; empty: see unasked
	LastSequence uint64    // stored contiguously from 1
	FreshAfter   uint64    // LastSequence when the latest command was made: only updates above it follow it
	State        pb.RouteState
	Probe        *pb.ProbeResult // of the latest update that has one
	Error        *pb.ErrorDetail // of the latest update, or of the refusal of the latest command
	Quarantined  bool
	Quarantine   string    // why
	AskedNo      int64     // inventory request for the daemon's snapshot
	AskedAfter   uint64    // LastSequence when it was made
	Remove       uuid.UUID // the RemoveRoute; uuid.Nil: none
	UpdatedAt    time.Time
}

// newDatabase is why a side is in quarantine whose daemon came with a new database. Such a database need not know the side:
// then it is created there anew.
const newDatabase = "the daemon connected with a new database"

// renewed reports whether the side waits for what a new database of its daemon knows.
func (s *Side) renewed() bool { return s.Quarantined && s.Quarantine == newDatabase }

// unasked reports whether the side is to be created, or probed, anew and its daemon was not asked yet.
func (s *Side) unasked() bool { return s.Nonce == "" }

// missing reports whether the daemon does not have the side, as far as control knows.
func (s *Side) missing() bool { return !s.Accepted && (s.unasked() || s.Creation == s.Latest) }

// refused reports whether the daemon has refused the latest command, or never answered it.
func (s *Side) refused() bool { return !s.Accepted && s.Error != nil }

// Update is one stored update.
type Update struct {
	Side     pb.ParticipantRole
	Sequence uint64
	Message  *pb.RouteUpdate
	At       time.Time
}
