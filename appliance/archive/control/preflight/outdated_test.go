package preflight_test

import (
	"context"
	"sync"
	"testing"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/store"
)

// In a chain of policies, the job that has filled a folder can end while the next policy previews that folder.
func TestAPreviewPassesWhileItsTreeIsMarkedOutdated(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	sourceNo := r.count(`SELECT daemon_no FROM daemons ORDER BY daemon_no LIMIT 1`)
	marking, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() {
		for marking.Err() == nil {
			err := r.db.Update(ctx, "test", func(tx *store.Tx) error { return inventory.MarkTreeOutdated(tx, sourceNo, "r1") })
			if err != nil {
				t.Error(err)
				return
			}
		}
	})
	for range 10 {
		r.passed(r.transfer())
	}
}
