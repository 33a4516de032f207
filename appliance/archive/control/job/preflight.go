package job

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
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
	PreviewNo int64 // 0: there was no preview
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
}
