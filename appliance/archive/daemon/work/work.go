// Package work does the steps of archive jobs: it stages, transfers, materializes, verifies, commits, releases, purges and
// restores content, beneath the daemon's roots and through its backend (archive 3.2, 7).
//
// Every effect on the disk is journaled before and after (archive 7.6). A step that is called again goes by the journal: STAGE and
// MATERIALIZE take back what they began, and the others go on. A name that stands where an entry says, as the inode that it says,
// is ours; a name without an entry is somebody else's, and is never changed or removed. Only a repair overwrites a file, after it has
// saved its bytes.
package work

import (
	"context"
	"fmt"
	"io/fs"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/kit/clock"
)

// Roots opens the daemon's configured directories. A root is valid until the daemon ends; both methods check that it is
// still the directory that was opened, and fail with UNAVAILABLE when it is not (archive 9 row 24).
type Roots interface {
	// Root returns a configured root by its ID; NOT_FOUND when there is none.
	Root(id string) (*beneath.Root, error)
	// Shared returns the place where this machine sees the shared outbox of a route; NOT_FOUND when it is not configured.
	Shared(marker string) (*beneath.Root, error)
	// ContentRoots lists the IDs of the content roots.
	ContentRoots() []string
}

// Options are what a Worker is made from. Roots, Backend and Clock are required.
type Options struct {
	Roots   Roots
	Backend backend.Backend
	Clock   clock.Clock
	// Carriers fetch job directories over the ways other than a shared directory.
	Carriers map[pb.RouteWay]Carrier
	// CopyShared makes TRANSFER write the bytes from a shared directory, as over a network, and not link or clone them.
	CopyShared bool
	// Name is the daemon's, for messages.
	Name string
	// Cache is the backend's: what is known of a file is carried over when staging gives it one more name. nil: none.
	Cache hashcache.Cache
	// Read limits what staging reads, over all steps at work; nil: no limit.
	Read *copyfile.Bucket
	// Write limits what TRANSFER and MATERIALIZE copy, over all steps at work; nil: no limit.
	Write *copyfile.Bucket
	// ReadRate is Read's rate in bytes per second for verification, which has a limit of its own; 0: no limit.
	ReadRate int64
	// FileMode and DirMode are the permission bits of published files and directories; an executable file gets the
	// matching execute bits beside. Zero: each keeps its own, or gets 0644 or 0755 in a job that does not tell it.
	FileMode, DirMode fs.FileMode
	// Group owns published files; below zero: each keeps its own if the daemon may give it.
	Group int
	// StartsWhole says that the backend starts only content of which every file is selected, as the directory backend does
	// with a library that a torrent client watches. A COMMIT that has to start anything else is then
	// refused before its record.
	StartsWhole bool
	// Committed is told of content that COMMIT has made count, and for each file of its tree whether VERIFY has read it, with
	// its digest if the job knows one. May be nil.
	Committed func(ctx context.Context, tree *backend.Tree, proven func(i int) (digest string, read bool)) error
	// Evicting has the backups that show a verified copy keep it, since its source is about to go. May be nil.
	Evicting func(ctx context.Context, jobID, rootID, path string) error
	// Readings may be nil.
	Readings Readings
	// Reached is called at the named points of the work, for tests that end the process there; nil: nothing.
	Reached func(point string)
}

// Worker implements daemon.Steps. It is safe for concurrent use, one call per job at a time.
type Worker struct {
	o       Options
	account account
	groups  *disk.KeyLock
}

var _ daemon.Steps = (*Worker)(nil)

// New makes a worker.
func New(o Options) *Worker {
	if o.Reached == nil {
		o.Reached = func(string) {}
	}
	return &Worker{o, ownAccount(), &disk.KeyLock{}}
}

// Run implements daemon.Steps.
func (w *Worker) Run(ctx context.Context, t *daemon.Task) (e *pb.StepEvidence, err error) {
	err = w.durably(ctx, t.Job, func(w *Worker, job *daemon.Job) (err error) {
		task := *t
		task.Job = job
		e, err = w.runStep(ctx, &task)
		return err
	})
	return e, w.advise(t, err)
}

func (w *Worker) runStep(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	switch step := t.Execute.GetStep(); step {
	case pb.JobStep_JOB_STEP_STAGE:
		return w.stage(ctx, t)
	case pb.JobStep_JOB_STEP_TRANSFER:
		return w.transfer(ctx, t)
	case pb.JobStep_JOB_STEP_MATERIALIZE:
		return w.materialize(ctx, t)
	case pb.JobStep_JOB_STEP_VERIFY:
		return w.verify(ctx, t)
	case pb.JobStep_JOB_STEP_COMMIT:
		return w.commit(ctx, t)
	case pb.JobStep_JOB_STEP_RELEASE:
		return w.release(ctx, t)
	case pb.JobStep_JOB_STEP_PURGE:
		return w.purge(ctx, t)
	case pb.JobStep_JOB_STEP_RESTORE:
		return w.restore(ctx, t)
	default:
		return nil, failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, fmt.Sprintf("step %v is not known here", step))
	}
}

// root opens a root of the job.
func (w *Worker) root(id, what string) (*beneath.Root, error) {
	if id == "" {
		return nil, failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "the job names no "+what)
	}
	r, err := w.o.Roots.Root(id)
	if r == nil && beneath.IsNotFound(err) {
		return nil, failure(pb.ErrorCode_ERROR_CODE_NOT_FOUND, fmt.Sprintf("the %s %q is not configured on this machine", what, id), "root_id", id)
	}
	return r, err
}

// receiveRoot is the target's end of the job's route.
func (w *Worker) receiveRoot(job *daemon.Job) (*beneath.Root, string, error) {
	id := job.Route.GetTarget().GetRootId()
	r, err := w.root(id, "receive root of the route")
	return r, id, err
}

func (w *Worker) contentRoot(job *daemon.Job) (*beneath.Root, string, error) {
	id := job.Definition.GetDestination().GetContentRootId()
	if id != "" && !slices.Contains(w.o.Roots.ContentRoots(), id) {
		// Receive and outbox roots hold the directories of other jobs.
		return nil, id, failure(pb.ErrorCode_ERROR_CODE_NOT_FOUND, fmt.Sprintf("%q is not a content root of this machine", id), "root_id", id)
	}
	r, err := w.root(id, "content root of the destination")
	return r, id, err
}
