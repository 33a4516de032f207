package records

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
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
	ActiveAt   time.Time      // see SQLActiveAt
	Retry      *retry.Command // of a failed or lost task: see Latest
	Expired    bool           // see Task
	Settled    bool           // see Task
	Undone     task.UndoneAs  // see Task
	task.Running
}

// BriefCursor is the place of a task in ListBriefs, the same as in ListTasks.
func BriefCursor(b *Brief) agent.Cursor { return agent.Cursor{At: b.CreatedAt, ID: b.ID} }

// Related is what other records say about a task.
type Related struct {
	Exception   string          // class and message
	Failure     uuid.UUID       // group of its last failure; the nil UUID: none
	RetryOf     *retry.Command  // the retry that made it
	Retries     []retry.Command // newest first
	RetryStatus retry.Status
	Work        retry.Work // see Target.Work
	CancelNote  string     // see Cancel.note
	Attempts    history.Attempts
	Expired     *bool // of a revoked task, if its agent reports that
	Terms       retry.Terms
	Method      retry.Method // of a retry that changes nothing
	PastExpiry  bool
}

// ListBriefs is ListTasks without the large columns.
func (r *Service) ListBriefs(ctx context.Context, projectNo int64, f task.Filter, page agent.Page) (list agent.Stretch[Brief], err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		if list, err = listTasks(tx, sqlBrief, scanBrief, projectNo, f, page); err != nil {
			return err
		}
		for i := range list.Rows {
			if b := &list.Rows[i]; b.State == task.Failure || !b.LostAt.IsZero() || b.Orphaned {
				if b.Retry, err = retry.Latest(tx, projectNo, b.Engine, b.TaskID); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return list, err
}

// RelatedTo finds the attempts, the failure group and the retries of a task; NotFound when there is no such task.
func (r *Service) RelatedTo(ctx context.Context, projectNo int64, engine, taskID string) (rel Related, err error) {
	err = r.st.View(ctx, func(tx store.Reader) error {
		t, err := storedTask(tx, projectNo, engine, taskID)
		if err != nil {
			return err
		}
		if t.State == task.Failure {
			if rel.Exception, rel.Failure, err = task.LastFailure(tx, t.No); err != nil {
				return err
			}
		}
		if rel.Attempts, err = history.AttemptsOf(tx, projectNo, t.Engine, t.TaskID); err != nil {
			return err
		}
		if rel.Expired, err = task.SelectExpired(tx, t.No); err != nil {
			return err
		}
		if rel.RetryOf, err = retry.ThatMade(tx, projectNo, t.Engine, t.TaskID); err != nil {
			return err
		}
		target := retry.Target{ProjectNo: projectNo, Engine: t.Engine, TaskID: t.TaskID}
		if rel.RetryStatus, err = target.FullStatus(tx, 0); err != nil {
			return err
		}
		if rel.Work, err = target.Work(tx, rel.RetryStatus); err != nil {
			return err
		}
		if rel.Terms, err = target.Terms(tx); err != nil {
			return err
		}
		rel.Method, rel.PastExpiry = rel.Terms.Method(tx.Now(), retry.Wish{}), rel.Terms.HasExpired(tx.Now())
		cancel, err := retry.CancelOf(tx, projectNo, t.Engine, t.TaskID)
		if err != nil {
			return err
		}
		rel.CancelNote = cancel.Note(&t)
		rel.Retries, err = retry.Of(tx, projectNo, t.Engine, t.TaskID, retry.MaxRetries)
		return err
	})
	return rel, err
}

// TaskNames returns up to limit names to suggest, sorted: those of the newest tasks and of all that have failed.
func (r *Service) TaskNames(ctx context.Context, projectNo int64, limit int) ([]string, error) {
	return store.Get(ctx, r.st, func(tx store.Reader) ([]string, error) { return taskNames(tx, projectNo, limit) })
}
