package task

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store"
)

const (
	// briefChars is how much of an exception and of the arguments a Brief has.
	briefChars = 200
	// maxRetries is how many retries of one task are listed.
	maxRetries = 20
	// namesAmong is how many of the newest tasks TaskNames looks at.
	namesAmong = 1000
)

// Brief is a task as a row of a list: without result, traceback and whole arguments, which may be large.
type Brief struct {
	ID         uuid.UUID
	Engine     string
	TaskID     string
	Name       string
	Queue      string
	State      string
	Worker     string
	Exception  string // first line of class and message
	Arguments  string // the beginning of their JSON: positional ones, then keywords
	RuntimeMS  *int64
	ReceivedAt *time.Time
	StartedAt  *time.Time
	CreatedAt  time.Time
	ActiveAt   time.Time     // see SQLActiveAt
	Retry      *RetryCommand // of a failed or lost task: see LatestRetry
	Expired    bool          // see Task
	Settled    bool          // see Task
	Undone     UndoneAs      // see Task
	Running
}

// BriefCursor is the place of a task in ListBriefs, the same as in ListTasks.
func BriefCursor(b *Brief) agent.Cursor { return agent.Cursor{At: b.CreatedAt, ID: b.ID} }

// RetryCommand is a command to run a task again, with the task that it made.
type RetryCommand struct {
	ID           uuid.UUID
	TaskID       string // of the original
	Status       string
	Error        string
	By           string // name of the person or key
	Rule         string // name of the automation rule that issued it, with the permissions of By; "": none
	Exact        bool   // see RetryMethod
	OfStep       bool   // it is not exact, and SQLIsStep holds for the original
	Unconfirmed  bool   // see RetryUnconfirmed
	SucceededAs  string // see succeededAs
	IssuedAt     time.Time
	NewTaskID    string // "" until the agent names it
	NewTaskState string // "" until an event tells of it

	idWasReused bool // the original has been received again, so its stored arguments may be those of other work
}

// Related is what other records say about a task.
type Related struct {
	Exception   string         // class and message
	Failure     uuid.UUID      // group of its last failure; the nil UUID: none
	RetryOf     *RetryCommand  // the retry that made it
	Retries     []RetryCommand // newest first
	RetryStatus RetryStatus
	Work        Work   // see RetryTarget.Work
	CancelNote  string // see Cancel.note
	Attempts    Attempts
	Expired     *bool // of a revoked task, if its agent reports that
	Terms       RetryTerms
	Method      RetryMethod // of a retry that changes nothing
	PastExpiry  bool
}

// ListBriefs is ListTasks without the large columns.
func (r *Records) ListBriefs(ctx context.Context, projectNo int64, f Filter, page agent.Page) (list agent.Stretch[Brief], err error) {
	if err := f.check(); err != nil {
		return list, err
	}
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		if list, err = listTasks(tx, sqlBrief, scanBrief, projectNo, f, page); err != nil {
			return err
		}
		for i := range list.Rows {
			if b := &list.Rows[i]; b.State == Failure || !b.LostAt.IsZero() || b.Orphaned {
				if b.Retry, err = LatestRetry(tx, projectNo, b.Engine, b.TaskID); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return list, err
}

// RelatedTo finds the attempts, the failure group and the retries of a task; NotFound when there is no such task.
func (r *Records) RelatedTo(ctx context.Context, projectNo int64, engine, taskID string) (rel Related, err error) {
	err = r.st.View(ctx, func(tx store.Reader) error {
		t, err := storedTask(tx, projectNo, engine, taskID)
		if err != nil {
			return err
		}
		if t.State == Failure {
			if rel.Exception, rel.Failure, err = lastFailure(tx, t.No); err != nil {
				return err
			}
		}
		if rel.Attempts, err = attemptsOf(tx, projectNo, t.Engine, t.TaskID); err != nil {
			return err
		}
		if rel.Expired, err = selectExpired(tx, t.No); err != nil {
			return err
		}
		if rel.RetryOf, err = RetryThatMade(tx, projectNo, t.Engine, t.TaskID); err != nil {
			return err
		}
		rel.RetryStatus, err = RetryTarget{projectNo, t.Engine, t.TaskID}.FullStatus(tx, 0)
		if err != nil {
			return err
		}
		if rel.Work, err = (RetryTarget{projectNo, t.Engine, t.TaskID}).Work(tx, rel.RetryStatus); err != nil {
			return err
		}
		if rel.Terms, err = (RetryTarget{projectNo, t.Engine, t.TaskID}).Terms(tx); err != nil {
			return err
		}
		rel.Method, rel.PastExpiry = rel.Terms.Method(tx.Now(), RetryWish{}), rel.Terms.HasExpired(tx.Now())
		cancel, err := CancelOf(tx, projectNo, t.Engine, t.TaskID)
		if err != nil {
			return err
		}
		rel.CancelNote = cancel.note(&t)
		rel.Retries, err = retriesOf(tx, projectNo, t.Engine, t.TaskID, maxRetries)
		return err
	})
	return rel, err
}

// TaskNames returns up to limit names to suggest, sorted: those of the newest tasks and of all that have failed.
func (r *Records) TaskNames(ctx context.Context, projectNo int64, limit int) (names []string, err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		names, err = taskNames(tx, projectNo, limit)
		return err
	})
	return names, err
}
