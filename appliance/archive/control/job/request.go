package job

import (
	jsonv1 "encoding/json"
	"encoding/json/v2"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/fault"
)

// Request is what an operator asks for. Unset policies take the defaults of archive 2.7.
type Request struct {
	Operation  pb.JobOperation `json:"operation"`
	Source     uuid.UUID       `json:"source"`             // daemon that has the content; for ADOPT the same as Target
	Target     uuid.UUID       `json:"target"`             // daemon that gets it, has it (ADOPT), or keeps it (EVICT)
	ResourceID string          `json:"resource_id"`        // resource at the source
	Route      uuid.UUID       `json:"route,omitzero"`     // TRANSFER only
	Requested  *pb.IndexSet    `json:"requested,omitzero"` // nil: every selected file that is no padding

	Destination *pb.Destination `json:"destination,omitzero"` // TRANSFER and ADOPT
	Policies    *pb.JobPolicies `json:"policies,omitzero"`    // fields that are not set take their default

	// Parent is the completed TRANSFER or ADOPT whose result an EVICT rests on.
	Parent uuid.UUID `json:"parent,omitzero"`
	// MaxVerifyAge and AllowLibraryLinks are of the eviction basis; 0 means 24 h.
	MaxVerifyAge      time.Duration `json:"max_verify_seconds,omitzero"`
	AllowLibraryLinks bool          `json:"allow_library_links,omitzero"`
	// AllowAttributeLoss is the consent to an EVICT of ACLs and extended attributes that the copy lacks.
	AllowAttributeLoss bool `json:"allow_attribute_loss,omitzero"`
	// EvictAfter makes a TRANSFER a move: when it is complete, an EVICT of the source follows.
	EvictAfter bool `json:"evict_after,omitzero"`
	// AcceptDrop says that the operator accepts boundary pieces that nobody can verify (PartfileMode DROP).
	AcceptDrop bool `json:"accept_drop,omitzero"`
	// LeaveOut is the consent to a TRANSFER without what cannot be carried, or what the target cannot hold.
	LeaveOut bool `json:"leave_out,omitzero"`
	// Refresh has a TRANSFER make the copy at its destination equal to the source. Old versions go to the target's trash.
	Refresh bool `json:"refresh,omitzero"`
	// AddOnly has a TRANSFER leave out the files of which the copy at its destination has another version, instead of refusing.
	AddOnly bool `json:"add_only,omitzero"`
	// Ignore leaves out the files of a folder that match these patterns, in gitignore's syntax.
	Ignore []string `json:"ignore,omitempty"`
	// Selection is the backend.SelectionToken that the source had when a policy planned the TRANSFER.
	Selection string `json:"selection,omitzero"`
	// Mend names the resource at the target whose rotten files a refresh is to replace, and nothing else.
	Mend string `json:"mend,omitzero"`
	// Undoes has an ADOPT first restore the copy to its state before these refreshes, oldest first.
	Undoes uuid.UUIDs `json:"undoes,omitempty"`

	Origin Origin `json:"origin,omitzero"`
}

// Origin says why a job was made that no person asked for one by one. The eviction of a move has that of its transfer.
type Origin struct {
	Batch  uuid.UUID `json:"batch,omitzero"`
	Policy uuid.UUID `json:"policy,omitzero"`
	Reason string    `json:"reason,omitempty"` // a sentence without its full stop
}

// Eviction is the second half of a move whose copy the parent job has made.
func (r Request) Eviction(parent uuid.UUID) Request {
	return Request{Operation: pb.JobOperation_JOB_OPERATION_EVICT, Source: r.Source, Target: r.Target, ResourceID: r.ResourceID, Policies: r.Policies,
		Parent: parent, MaxVerifyAge: r.MaxVerifyAge, AllowLibraryLinks: r.AllowLibraryLinks, AllowAttributeLoss: r.AllowAttributeLoss, Origin: r.Origin}
}

// storedForm has the operation by name, a duration in seconds, and messages in the protobuf mapping.
var storedForm = json.JoinOptions(jsonv1.DefaultOptionsV1(),
	json.WithMarshalers(json.JoinMarshalers(
		json.MarshalFunc(protojson.Marshal),
		json.MarshalFunc(func(d time.Duration) ([]byte, error) { return json.Marshal(int64(d / time.Second)) }),
		json.MarshalFunc(func(op pb.JobOperation) ([]byte, error) { return json.Marshal(op.String()) }))),
	json.WithUnmarshalers(json.JoinUnmarshalers(
		json.UnmarshalFunc(func(b []byte, m proto.Message) error { return protojson.Unmarshal(b, m) }),
		json.UnmarshalFunc(func(b []byte, d *time.Duration) error {
			err := json.Unmarshal(b, (*int64)(d))
			*d *= time.Second
			return err
		}),
		json.UnmarshalFunc(func(b []byte, op *pb.JobOperation) error {
			n, ok := pb.JobOperation_value[strings.Trim(string(b), `"`)]
			if *op = pb.JobOperation(n); !ok {
				return fault.Field("operation", "%s is not a job operation", b)
			}
			return nil
		}))))

// requestFields is a Request without the two methods below.
type requestFields Request

// MarshalJSON makes the stored form.
func (r Request) MarshalJSON() ([]byte, error) { return json.Marshal(requestFields(r), storedForm) }

// UnmarshalJSON reads the stored form.
func (r *Request) UnmarshalJSON(b []byte) error {
	*r = Request{}
	return json.Unmarshal(b, (*requestFields)(r), storedForm)
}

// Validate checks what needs no look at anything else.
func (r Request) Validate() error {
	const transfer, adopt, evict = pb.JobOperation_JOB_OPERATION_TRANSFER, pb.JobOperation_JOB_OPERATION_ADOPT, pb.JobOperation_JOB_OPERATION_EVICT
	switch {
	case r.Operation != transfer && r.Operation != adopt && r.Operation != evict:
		return fault.Field("operation", "must be TRANSFER, ADOPT or EVICT")
	case r.Source == uuid.Nil:
		return fault.Field("source", "is required")
	case r.Target == uuid.Nil:
		return fault.Field("target", "is required")
	case r.Operation == adopt && r.Source != r.Target:
		return fault.Field("target", "an adoption has one daemon: it must equal the source")
	case r.Operation != adopt && r.Source == r.Target:
		return fault.Field("target", "must differ from the source")
	case len(r.ResourceID) < 1 || len(r.ResourceID) > 160:
		return fault.Field("resource_id", "1 to 160 bytes, got %d", len(r.ResourceID))
	case r.Operation == transfer && r.Route == uuid.Nil:
		return fault.Field("route", "is required for a transfer")
	case r.Operation != transfer && r.Route != uuid.Nil:
		return fault.Field("route", "only a transfer uses one")
	case r.Operation == evict && r.Parent == uuid.Nil:
		return fault.Field("parent", "is required for an eviction: the job that brought the content to the target")
	case r.Operation != evict && r.Parent != uuid.Nil:
		return fault.Field("parent", "only an eviction has one")
	case r.Operation == evict && r.Destination != nil:
		return fault.Field("destination", "an eviction has none")
	case r.EvictAfter && r.Operation != transfer:
		return fault.Field("evict_after", "only a transfer can be followed by an eviction")
	case r.Refresh && r.Operation != transfer:
		return fault.Field("refresh", "only a transfer can refresh a copy")
	case r.Refresh && r.Mend == "" && r.Origin.Policy != uuid.Nil:
		return fault.Field("refresh", "a policy refreshes folders by snapshots, not by jobs")
	case r.EvictAfter && r.Mend != "":
		return fault.Field("evict_after", "does not apply to a repair")
	case r.MaxVerifyAge < 0 || r.MaxVerifyAge > 24*time.Hour:
		return fault.Field("max_verify_age", "from 0 to 24 h")
	}
	if r.Requested != nil {
		set, err := archive.ReadIndexSet("requested", r.Requested)
		if err == nil && set.Empty() {
			err = fault.Field("requested", "must not be empty")
		}
		if err != nil {
			return err
		}
	}
	if err := pathrule.CheckDir(r.Destination.GetRelativeDir()); err != nil {
		return fault.Field("destination.relative_dir", "%s", err)
	}
	if _, err := folder.ParseIgnore(r.Ignore); err != nil {
		return fault.Field("ignore", "%s", err)
	}
	return validPolicies(r.Policies)
}

func validPolicies(p *pb.JobPolicies) error {
	for _, e := range []struct {
		field string
		value int32
		names map[int32]string
	}{{"verify_level", int32(p.GetVerifyLevel()), pb.VerifyLevel_name}, {"sparse_policy", int32(p.GetSparsePolicy()), pb.SparsePolicy_name},
		{"partfile_mode", int32(p.GetPartfileMode()), pb.PartfileMode_name}, {"conflict_policy", int32(p.GetConflictPolicy()), pb.ConflictPolicy_name},
		{"quiesce", int32(p.GetQuiesce()), pb.QuiescePolicy_name}, {"activation", int32(p.GetActivation()), pb.ActivationPolicy_name},
		{"cleanup", int32(p.GetCleanup()), pb.CleanupPolicy_name}} {
		if e.names[e.value] == "" {
			return fault.Field("policies."+e.field, "%d is not a known value", e.value)
		}
	}
	if d := p.GetTrashRetention(); d != nil && (!d.IsValid() || d.AsDuration() < 0 || d.AsDuration() > archive.MaxTrashRetention) {
		return fault.Field("policies.trash_retention", "from 0 to 90 days")
	}
	for _, l := range []struct {
		field   string
		list    []pb.MaterializeMethod
		renames bool
	}{{"stage_methods", p.GetStageMethods(), false}, {"materialize_methods", p.GetMaterializeMethods(), true}} {
		seen := map[pb.MaterializeMethod]bool{}
		for _, m := range l.list {
			ok := m >= pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK && m <= pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE ||
				l.renames && m == pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME
			if !ok || seen[m] {
				return fault.Field("policies."+l.field, "%s is not possible there, or named twice", plain(m.String(), "MATERIALIZE_METHOD_"))
			}
			seen[m] = true
		}
	}
	return nil
}
