package command

import (
	"fmt"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// sizeShowsWithin is how long an agent's reports can take to show that a pool has shrunk.
const sizeShowsWithin = 2 * time.Minute

// LastProcess says why a pool of that size is not shrunk.
func LastProcess(worker string, size int64) string {
	return fmt.Sprintf("the pool of %s has %s, and must keep at least one", worker, human.Plural(size, "process", "processes"))
}

// refuseEmptyPool keeps a worker's last process, which Celery would remove too. It counts the earlier commands that the known size may
// not show yet.
func (d *draft) refuseEmptyPool(tx store.Reader, projectNo int64) error {
	if d.spec.Name != "pool_shrink" {
		return nil
	}
	root := d.doc.Root()
	worker := stringOf(root.Get("worker_name"))
	size, leaving, err := selectPoolSize(tx, projectNo, worker, tx.Now().Add(-sizeShowsWithin))
	delta, _ := root.Get("delta").Int64()
	switch {
	case err != nil || size == nil || delta < *size-leaving:
		return err
	case delta < *size:
		return fault.Field("delta", "is too large: %s; an earlier command may still remove %d", LastProcess(worker, *size), leaving)
	}
	return fault.Field("delta", "is too large: %s", LastProcess(worker, *size))
}
