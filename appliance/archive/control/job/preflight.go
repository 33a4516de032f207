package job

import (
	"context"
	"encoding/json"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/encoding/protojson"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
)

// Preflight finds out whether a job can be done, and how (archive 3.3). It is implemented above this package.
type Preflight interface {
	// Check runs the checks afresh for a job in state PREFLIGHT and returns when they have an outcome. With a preview,
	// both content revisions must equal the previewed ones; without one (the EVICT that follows a move) it plans afresh.
	// It blocks as long as queries to daemons take, looks at ctx, keeps no locks, and may be called again for the same
	// job after a restart. Error is for what is no outcome: ctx ended, or the database failed; the engine tries again.
	Check(ctx context.Context, c Check) (Outcome, error)
	// CheckKept fetches the content tree of the copy that an EVICT leaves at its target. It returns nil when that copy is
	// complete and has the revision at which it was last read; a retryable detail when the daemon cannot tell now. It
	// blocks as Check does.
	CheckKept(ctx context.Context, target Peer, def *pb.JobDefinition, revision string) (*pb.ErrorDetail, error)
}

// DetailReread is set in a detail of CheckKept about a copy that may well be whole, such as one that its torrent client has moved.
const DetailReread = "reread"

// Check is the job that a fresh preflight is for.
type Check struct {
	JobNo     int64
	JobID     uuid.UUID
	PreviewNo int64     // 0: there was no preview
	PreviewID uuid.UUID // uuid.Nil: there was no preview
	Request   Request
	// Parent is the definition of the job whose commit an EVICT rests on, and Commit is that commit; nil for others.
	Parent *pb.JobDefinition
	Commit *pb.CommitEvidence
}

// Outcome is how a fresh preflight ended: exactly one of Definition and Error is set.
type Outcome struct {
	// Definition is the draft of a job that passed: everything but job_id and created_at, which the engine sets.
	Definition *pb.JobDefinition
	// Error is why the job did not pass. Retryable: the job waits, for Wait, and is checked again; else it fails.
	Error *pb.ErrorDetail
	// Wait is what a retryable error waits for: CLIENT_OFFLINE, ROUTE_NOT_READY, NO_SPACE, BACKEND_UNAVAILABLE,
	// RESOURCE_RESERVED or, also when unset, RETRY_BACKOFF. A job that waits for a daemon or a route is checked again as
	// soon as that is there, and all are checked again after a growing delay.
	Wait pb.WaitReason
	// Detail says in plain words what is waited for; may be empty.
	Detail string
}

// StorageCheck asks the daemons whether there is room now. It is implemented above this package with STORAGE queries.
type StorageCheck interface {
	// Room reports whether the roots that the step writes to have at least need bytes free beyond what the job's policy
	// keeps free; a need of 0 means that it is not known and any free byte beyond the policy is room. It blocks as long
	// as the query takes. An error means that nobody knows; the engine asks again later.
	Room(ctx context.Context, r RoomRequest) (bool, error)
}

// RoomRequest is what a StorageCheck is asked.
type RoomRequest struct {
	JobNo      int64
	Daemon     uuid.UUID // who ran out of space
	Step       pb.JobStep
	Definition *pb.JobDefinition
	Need       uint64 // bytes; details["needed_bytes"] of the NO_SPACE error, or 0
}

// Request is what an operator asks for. Unset policies take the defaults of archive 2.7.
type Request struct {
	Operation  pb.JobOperation
	Source     uuid.UUID    // daemon that has the content; for ADOPT the same as Target
	Target     uuid.UUID    // daemon that gets it, has it (ADOPT), or keeps it (EVICT)
	ResourceID string       // resource at the source
	Route      uuid.UUID    // TRANSFER only
	Requested  *pb.IndexSet // nil: every selected file that is no padding

	Destination *pb.Destination // TRANSFER and ADOPT
	Policies    *pb.JobPolicies // fields that are not set take their default

	// Parent is the completed TRANSFER or ADOPT whose result an EVICT rests on.
	Parent uuid.UUID
	// MaxVerifyAge and AllowLibraryLinks are of the eviction basis; 0 means 24 h.
	MaxVerifyAge      time.Duration
	AllowLibraryLinks bool
	// AllowAttributeLoss is the consent to an EVICT of ACLs and extended attributes that the copy lacks.
	AllowAttributeLoss bool
	// EvictAfter makes a TRANSFER a move: when it is complete, an EVICT of the source follows.
	EvictAfter bool
	// AcceptDrop says that the operator accepts boundary pieces that nobody can verify (PartfileMode DROP).
	AcceptDrop bool
	// LeaveOut is the consent to a TRANSFER without what cannot be carried, or what the target cannot hold.
	LeaveOut bool
	// Refresh has a TRANSFER make the copy at its destination equal to the source. Old versions go to the target's trash.
	Refresh bool
	// AddOnly has a TRANSFER leave out the files of which the copy at its destination has another version, instead of refusing.
	AddOnly bool
	// FromCopy marks an AddOnly between two copies of a policy, which no refresh of that policy would replace.
	FromCopy bool
	// Ignore leaves out the files of a folder that match these patterns, in gitignore's syntax.
	Ignore []string
	// Selection is the backend.SelectionToken that the source had when a policy planned the TRANSFER.
	Selection string
	// Mend names the resource at the target whose rotten files a refresh is to replace, and nothing else.
	Mend string
	// Undoes has an ADOPT first restore the copy to its state before these refreshes, oldest first.
	Undoes uuid.UUIDs

	Origin Origin
}

// Origin says why a job was made that no person asked for one by one. The eviction of a move has that of its transfer.
type Origin struct {
	Batch  uuid.UUID `json:"batch,omitzero"`
	Policy uuid.UUID `json:"policy,omitzero"`
	Reason string    `json:"reason,omitempty"` // a sentence without its full stop
	// Groups says that the policy was confirmed for torrents that share files, and may evict those.
	Groups bool `json:"groups,omitempty"`
}

// requestJSON is the stored form of a Request.
type requestJSON struct {
	Operation         string          `json:"operation"`
	Source            uuid.UUID       `json:"source"`
	Target            uuid.UUID       `json:"target"`
	ResourceID        string          `json:"resource_id"`
	Route             *uuid.UUID      `json:"route,omitempty"`
	Requested         json.RawMessage `json:"requested,omitempty"`
	Destination       json.RawMessage `json:"destination,omitempty"`
	Policies          json.RawMessage `json:"policies,omitempty"`
	Parent            *uuid.UUID      `json:"parent,omitempty"`
	MaxVerifySeconds  int64           `json:"max_verify_seconds,omitempty"`
	AllowLibraryLinks bool            `json:"allow_library_links,omitempty"`
	EvictAfter        bool            `json:"evict_after,omitempty"`
	AcceptDrop        bool            `json:"accept_drop,omitempty"`
	LeaveOut          bool            `json:"leave_out,omitempty"`
	Refresh           bool            `json:"refresh,omitempty"`
	AddOnly           bool            `json:"add_only,omitempty"`
	FromCopy          bool            `json:"from_copy,omitempty"`
	Ignore            []string        `json:"ignore,omitempty"`
	Selection         string          `json:"selection,omitempty"`
	Mend              string          `json:"mend,omitempty"`
	Undoes            uuid.UUIDs      `json:"undoes,omitempty"`
	Origin            Origin          `json:"origin,omitzero"`

	AllowAttributeLoss bool `json:"allow_attribute_loss,omitempty"`
}

// MarshalJSON makes the stored form: snake case keys, enums by name, messages in the protobuf mapping.
func (r Request) MarshalJSON() ([]byte, error) {
	out := requestJSON{Operation: r.Operation.String(), Source: r.Source, Target: r.Target, ResourceID: r.ResourceID,
		Route: optional.Of(r.Route), Parent: optional.Of(r.Parent), MaxVerifySeconds: int64(r.MaxVerifyAge / time.Second),
		AllowLibraryLinks: r.AllowLibraryLinks, EvictAfter: r.EvictAfter, AcceptDrop: r.AcceptDrop, LeaveOut: r.LeaveOut, Refresh: r.Refresh,
		AddOnly: r.AddOnly, FromCopy: r.FromCopy, AllowAttributeLoss: r.AllowAttributeLoss,
		Selection: r.Selection, Mend: r.Mend, Undoes: r.Undoes, Origin: r.Origin,
		Ignore: r.Ignore}
	var err error
	if r.Requested != nil {
		if out.Requested, err = protojson.Marshal(r.Requested); err != nil {
			return nil, err
		}
	}
	if r.Destination != nil {
		if out.Destination, err = protojson.Marshal(r.Destination); err != nil {
			return nil, err
		}
	}
	if r.Policies != nil {
		if out.Policies, err = protojson.Marshal(r.Policies); err != nil {
			return nil, err
		}
	}
	return json.Marshal(out)
}

// UnmarshalJSON reads the stored form.
func (r *Request) UnmarshalJSON(b []byte) error {
	var in requestJSON
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	op, ok := pb.JobOperation_value[in.Operation]
	if !ok {
		return fault.Field("operation", "%q is not a job operation", in.Operation)
	}
	*r = Request{Operation: pb.JobOperation(op), Source: in.Source, Target: in.Target, ResourceID: in.ResourceID,
		MaxVerifyAge: time.Duration(in.MaxVerifySeconds) * time.Second, AllowLibraryLinks: in.AllowLibraryLinks, AllowAttributeLoss: in.AllowAttributeLoss,
		EvictAfter: in.EvictAfter, AcceptDrop: in.AcceptDrop, LeaveOut: in.LeaveOut, Refresh: in.Refresh, AddOnly: in.AddOnly, FromCopy: in.FromCopy,
		Ignore:    in.Ignore,
		Selection: in.Selection, Mend: in.Mend, Undoes: in.Undoes, Origin: in.Origin}
	if in.Route != nil {
		r.Route = *in.Route
	}
	if in.Parent != nil {
		r.Parent = *in.Parent
	}
	if in.Requested != nil {
		r.Requested = &pb.IndexSet{}
		if err := protojson.Unmarshal(in.Requested, r.Requested); err != nil {
			return err
		}
	}
	if in.Destination != nil {
		r.Destination = &pb.Destination{}
		if err := protojson.Unmarshal(in.Destination, r.Destination); err != nil {
			return err
		}
	}
	if in.Policies != nil {
		r.Policies = &pb.JobPolicies{}
		if err := protojson.Unmarshal(in.Policies, r.Policies); err != nil {
			return err
		}
	}
	return nil
}
