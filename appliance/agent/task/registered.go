package task

import (
	"context"

	"signalbox/store"
)

// Registered is a task that online workers can run.
type Registered struct {
	Engine, Name string
	Workers      int
}

// RegisteredTasks returns what the project's online workers have registered, by name. Only Celery workers report that.
func (r *Records) RegisteredTasks(ctx context.Context, projectNo int64) (tasks []Registered, err error) {
	err = r.st.View(ctx, func(tx store.Reader) error {
		tasks, err = selectRegistered(tx, projectNo)
		return err
	})
	return tasks, err
}
