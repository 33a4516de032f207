package task_test

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

func TestACountdownIsStrandedOnceItIsKnownToBeLate(t *testing.T) {
	r := newStreamRig(t)
	w := r.worker("w")
	w.starts("lost")
	for id, countdown := range map[string]time.Duration{"before its redelivery": 20 * time.Minute, "after it": 61 * time.Minute} {
		e := taskEvent("received", id, w.name)
		e.ETA = r.clock.Now().Add(countdown).Format(time.RFC3339)
		r.hear(e)
	}
	r.run(4 * time.Second)
	w.dies()
	r.run(3 * time.Minute)
	testkit.NoError(t, r.db.View(t.Context(), func(tx store.Reader) error {
		all, err := task.StrandedSince(tx, 1, ingestStart)
		var tasks int64
		for _, s := range all {
			tasks += s.Tasks
		}
		r.want("stranded", fmt.Sprint(tasks), "1")
		return err
	}))
}
