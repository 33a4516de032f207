package task

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task/words"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/redact"
	"signalbox/store"
)

const (
	// maxStreamScan is how many positions of the log one StreamEvents looks at: a reader of a quiet project beside busy
	// ones moves on in bounded steps.
	maxStreamScan = 5000
	// maxTreeNodes is the cap of a task tree (agents H.5).
	maxTreeNodes = 500
	// maxBulkDeleteIDs is how many tasks one bulk-delete may name.
	maxBulkDeleteIDs = 1000
	// pruneSlice is how many rows retention looks at or removes in one transaction: a commit of others waits no longer
	// than for that.
	pruneSlice = 100
)

// EventFilter narrows a list or stream of events. Zero fields do not filter.
type EventFilter struct {
	Engine  string
	TaskID  string
	Kind    string
	AgentID uuid.UUID
	Since   time.Time // occurred at or after
}

// Filter narrows a list of tasks. Zero fields do not filter.
type Filter struct {
	ID         uuid.UUID // this task alone
	State      string    // or Lost
	Priority   string
	Name       string
	Search     string // see matchNameOrID; ASCII letters without regard to case
	Containing string // the same for arguments and result, as JSON text
	Queue      string
	Worker     string
	Failure    uuid.UUID // it failed in this group of failures, and is failed still
	BulkRetry  uuid.UUID // it is in this bulk retry, or retries of such a task have made it
	Since      time.Time // inclusive
	Until      time.Time // exclusive
	Time       string    // what Since and Until apply to; "" is TimeSeen

	// These apply to lists, totals and ranks, but not to MatchTasks.
	Words        string // whole words of the name, arguments, result, errors or tracebacks; see words.Parse
	MinRuntimeMS int64
	Undone       bool             // it is failed, and its work is not known to be done: see UndoneAs
	MaskedBy     *redact.Redactor // Words and Containing do not find what this masks; nil: they find all that is stored
}

// The times of a task that a request's range can apply to.
const (
	TimeSeen     = "seen"     // when its first event arrived
	TimeActivity = "activity" // see SQLActiveAt
	TimeFinished = "finished" // the same, but only tasks that succeeded or failed, as in trends
)

// Times lists them, for filters and help texts.
func Times() []string { return []string{TimeSeen, TimeActivity, TimeFinished} }

// IsOwnTime reports whether one of Times is reported by workers, and so does not depend on when events arrive.
func IsOwnTime(name string) bool { return name == TimeActivity || name == TimeFinished }

func (f *Filter) check() error {
	if f.State != "" && !slices.Contains(FilterStates(), f.State) {
		return fault.Field("state", "must be one of %v", FilterStates())
	}
	if f.Priority != "" && !slices.Contains(Priorities(), f.Priority) {
		return fault.Field("priority", "must be one of %v", Priorities())
	}
	if _, err := words.Parse(f.Words); err != nil {
		return fault.Field("words", "%v", err)
	}
	return nil
}

// jsonSpellings are the ways in which stored JSON may have a text: as it is, escaped inside a string, and escaped down to ASCII as
// Python does by default.
func jsonSpellings(text string) []string {
	quoted := string(rawjson.AppendString(nil, text))
	escaped := quoted[1 : len(quoted)-1]
	return slices.Compact([]string{text, escaped, escapeToASCII(escaped)})
}

func escapeToASCII(text string) string {
	var ascii []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		if unit < utf8.RuneSelf {
			ascii = append(ascii, byte(unit))
		} else {
			ascii = fmt.Appendf(ascii, `\u%04x`, unit)
		}
	}
	return string(ascii)
}

// EventBounds are the ends of a project's log of events.
type EventBounds struct {
	Pruned int64 // low watermark: the highest position that retention removed; a reader below it has a gap
	Head   int64 // high watermark: the highest position ever given, in any project
}

// EventStream is one step along the log of events.
type EventStream struct {
	Events []Event // oldest first
	Next   int64   // position to go on from
	More   bool    // there is more to look at already
	Bounds EventBounds
	// Gap tells that rows after the asked position are missing: retention removed some of them, or the position lies
	// beyond the head, which means that it belongs to another database.
	Gap bool
}

// Node is a task as a node of its tree.
type Node struct {
	TaskID       string
	Name         string
	State        string
	ParentTaskID *string
	RootTaskID   *string
	ReceivedAt   *time.Time
	StartedAt    *time.Time
	FinishedAt   *time.Time
	WaitMS       *int64 // from when it is known to have been queued until its start
	RuntimeMS    *int64
}

// Tree is a task's whole family (agents H.5).
type Tree struct {
	RootTaskID string
	Truncated  bool // there are more nodes than the cap
	Nodes      []Node
}

// BulkDelete names the tasks to delete: by row id, or by a filter with at least one condition; never both.
type BulkDelete struct {
	IDs    []uuid.UUID
	Filter Filter
	By     access.Principal // for the audit log
}

// ProjectRetention is how many days a project keeps its records.
type ProjectRetention struct {
	ProjectNo int64
	Days      int
}

// RecordsOptions are the settings of Records.
type RecordsOptions struct {
	// RetentionDays is how long events, tasks and agent status are kept at most; a project may ask for less. It must be
	// above zero.
	RetentionDays int
	Clock         clock.Clock // nil: the system's
	Audit         *audit.Log  // needed by BulkDeleteTasks
	OnDelete      DeleteHook  // nil: none
	Backlog       *Backlog    // nil: none
	SegmentTasks  int         // tasks in a segment of the index; 0: the default
}

// Records reads and retires what the Router stored. Safe for concurrent use.
type Records struct {
	st       store.Lane
	log      *audit.Log
	backlog  *Backlog
	days     int
	clock    clock.Clock
	onDelete DeleteHook

	mu    sync.Mutex
	tasks pruneCursor // where the walk over old tasks stands

	indexer indexer
}

// NewRecords builds Records.
func NewRecords(st store.Lane, opts RecordsOptions) (*Records, error) {
	if opts.RetentionDays < 1 {
		return nil, fault.Field("event_retention_days", "must be at least 1, got %d", opts.RetentionDays)
	}
	r := &Records{st: st, log: opts.Audit, backlog: opts.Backlog, days: opts.RetentionDays, clock: opts.Clock, onDelete: opts.OnDelete}
	r.indexer.segmentTasks = cmp.Or(opts.SegmentTasks, segmentTasks)
	if r.clock == nil {
		r.clock = clock.System()
	}
	return r, nil
}

// ListEvents reads a stretch of the project's events, newest first. A full page goes on after EventCursor of its last.
func (r *Records) ListEvents(ctx context.Context, projectNo int64, f EventFilter, page agent.Page) (events agent.Stretch[Event], err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		if f, err = f.resolved(tx, projectNo); err != nil {
			return err
		}
		events, err = listEvents(tx, projectNo, f, page)
		return err
	})
	return events, err
}

// EventCursor is the place of an event in ListEvents.
func EventCursor(e *Event) agent.Cursor { return agent.Cursor{At: e.OccurredAt, ID: e.ID} }

// Cursor is the place of a task in ListTasks.
func Cursor(t *Task) agent.Cursor { return agent.Cursor{At: t.CreatedAt, ID: t.ID} }

// StreamEvents returns the project's events after a position of the log, in the order stored. A step looks at a bounded
// part of the log, so it may return no events and yet a later Next; go on while More is set, then wait for
// ProjectEvents. Watch first, then read, then wait.
func (r *Records) StreamEvents(ctx context.Context, projectNo, after int64, f EventFilter, limit int) (s EventStream, err error) {
	err = r.st.View(ctx, func(tx store.Reader) error {
		b, err := eventBounds(tx, projectNo)
		if err != nil {
			return err
		}
		after := max(after, 0)
		s = EventStream{Bounds: b, Gap: after < b.Pruned || after > b.Head, Next: after}
		if after >= b.Head {
			s.Next = b.Head
			return nil
		}
		if f, err = f.resolved(tx, projectNo); err != nil {
			return err
		}
		upTo := min(b.Head, after+maxStreamScan)
		if s.Events, err = eventsBetween(tx, projectNo, after, upTo, f, limit); err != nil {
			return err
		}
		s.Next = upTo
		if n := len(s.Events); n > 0 && n == limit {
			s.Next = s.Events[n-1].No
		}
		s.More = s.Next < b.Head
		return nil
	})
	return s, err
}

// EventBounds returns the ends of the project's log of events.
func (r *Records) EventBounds(ctx context.Context, projectNo int64) (b EventBounds, err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		b, err = eventBounds(tx, projectNo)
		return err
	})
	return b, err
}

// ListTasks reads a stretch of the project's tasks, newest first. Invalid for an unknown state or priority.
func (r *Records) ListTasks(ctx context.Context, projectNo int64, f Filter, page agent.Page) (tasks agent.Stretch[Task], err error) {
	if err := f.check(); err != nil {
		return tasks, err
	}
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		tasks, err = listTasks(tx, sqlTaskSelect, scanTask, projectNo, f, page)
		return err
	})
	return tasks, err
}

// GetTask finds a task by any id that Resolve takes; NotFound when there is none.
func (r *Records) GetTask(ctx context.Context, projectNo int64, engine, taskID string) (t Task, err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		t, err = storedTask(tx, projectNo, engine, taskID)
		return err
	})
	return t, err
}

// Tree returns the family of a task: everything with the same root, at most 500 nodes. NotFound when the task does
// not exist.
func (r *Records) TaskTree(ctx context.Context, projectNo int64, engine, taskID string) (tree Tree, err error) {
	err = r.st.View(ctx, func(tx store.Reader) error {
		t, err := storedTask(tx, projectNo, engine, taskID)
		if err != nil {
			return err
		}
		tree.RootTaskID = t.TaskID
		if t.RootTaskID != nil {
			tree.RootTaskID = *t.RootTaskID
		}
		if tree.Nodes, err = tasksOfRoot(tx, projectNo, t.Engine, tree.RootTaskID, maxTreeNodes+1); err != nil {
			return err
		}
		if len(tree.Nodes) > maxTreeNodes {
			tree.Nodes, tree.Truncated = tree.Nodes[:maxTreeNodes], true
		}
		timeSteps(tree.Nodes)
		return nil
	})
	return tree, err
}

// CountWorkersOnline counts the online workers of all projects.
func (r *Records) CountWorkersOnline(ctx context.Context) (n int, err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		n, err = countWorkersOnline(tx)
		return err
	})
	return n, err
}

// RetentionDays is the server's limit on every project's retention.
func (r *Records) RetentionDays() int { return r.days }
