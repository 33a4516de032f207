package batch

import (
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
)

const (
	// MaxItems is the most resources of a batch that a person makes.
	MaxItems = 10_000
	// DefaultLimit is how many jobs a daemon may be at work on before the queue waits.
	DefaultLimit = 2
	// MaxLimit is the highest limit.
	MaxLimit = 32
)

// Operation is what a batch does.
type Operation string

// The operations.
const (
	Transfer Operation = "transfer"
	Move     Operation = "move"
	Refresh  Operation = "refresh"
	Adopt    Operation = "adopt"
	Evict    Operation = "evict"
	OfPolicy Operation = "policy" // each item has its own
)

const (
	transferJob = pb.JobOperation_JOB_OPERATION_TRANSFER
	adoptJob    = pb.JobOperation_JOB_OPERATION_ADOPT
	evictJob    = pb.JobOperation_JOB_OPERATION_EVICT
)

// State is how far a batch is.
type State string

// The states of a batch.
const (
	Previewing State = "previewing"
	Previewed  State = "previewed"
	NoPreview  State = "failed"
	Started    State = "started"
	Finished   State = "finished"
	Withdrawn  State = "cancelled"
)

// ItemState is how far an item is.
type ItemState string

// The states of an item.
const (
	Unchecked ItemState = "new"
	Queued    ItemState = "queued"
	Running   ItemState = "running"
	Done      ItemState = "done"    // of an eviction or a move: the source's copy is in the trash
	Skipped   ItemState = "skipped" // there is nothing to do
	Refused   ItemState = "refused" // by the batch's preview
	Failed    ItemState = "failed"
	Cancelled ItemState = "cancelled"
)

// ItemStates are all of them, in the order of an item's life.
var ItemStates = []ItemState{Unchecked, Queued, Running, Done, Skipped, Refused, Failed, Cancelled}

// Wish is what a person asks for.
type Wish struct {
	Operation Operation `json:"operation"`
	Selection Selection `json:"selection"`
	// Job is what all jobs share. An eviction needs no Target, a transfer no Route and no root where there is one to choose.
	Job job.Request `json:"job"`
	// Dir is the directory below the target's root; nil: that of each resource at the source.
	Dir   *string `json:"dir,omitempty"`
	Hours string  `json:"hours,omitempty"`
}

// Batch is one row of batches.
type Batch struct {
	No        int64
	ID        uuid.UUID
	Operation Operation
	Title     string
	State     State
	Paused    bool
	Hours     string
	Sums      Sums
	Error     string
	CreatedBy string
	StartedBy string
	CreatedAt time.Time
	StartedAt time.Time
	EndedAt   time.Time
}

// Item is one resource of a batch.
type Item struct {
	No, BatchNo        int64
	Position           int64
	Name               string
	State              ItemState
	SourceNo, TargetNo int64
	Request            job.Request
	Content            string // of a policy: its key for the content
	Bytes              uint64
	Root               string // the content root that it fills at the target
	RootBytes          uint64
	Agreed             Agreed
	Detail             string
	Tries              int // previews that put it off
	RetryAt            time.Time
	Holder             uuid.UUID // the job whose end it waits for
	JobNo              int64     // of a move first the transfer, then the eviction
	EndedAt            time.Time
}

// Key is woken when a batch or one of its items has changed.
type Key struct{}
