package e2e

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/frame"
)

// The source removes the links that it staged only after the transfer has ended, and after it has acknowledged that.
func TestAMoveWaitsForItsOwnLinksToGo(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, late := range []string{"the removal", "the close"} {
		t.Run(late, func(t *testing.T) {
			t.Parallel()
			r := twoDisks(t, withoutTorrent)
			var route struct{ ID string }
			r.Do("POST", "/routes", map[string]any{"name": "relayed", "kind": "relayed", "source": r.from.ID, "target": r.to.ID,
				"source_root": "from-outbox", "target_root": "to-receive"}, 201, &route)
			r.routes[[2]*holder{r.from, r.to}] = route.ID
			r.between(r.from, r.to)
			r.from.Put("content", "pack/a", noise(1, 1000))

			held := make(chan struct{})
			var released atomic.Bool
			release := sync.OnceFunc(func() { released.Store(true); close(held) })
			defer release()
			if late == "the removal" {
				r.from.beforeFiles(func(root string, op beneath.Op, name string) error {
					if op == beneath.OpUnlink && strings.Contains(name, "payload") {
						<-held
					}
					return nil
				})
			} else {
				r.from.onReceive(func(_ *heldConn, f *frame.Frame) bool {
					return released.Load() || f.Envelope.GetCommand().GetCloseJob() == nil
				})
			}
			r.await(r.startJob(r.preview(r.transfer("pack", map[string]any{"destination": map[string]any{"root": "to-content"}, "evict_after": true,
				"policies": map[string]any{"keep_free_bytes": 1, "trash_retention_seconds": 0, "stage_methods": []string{"hardlink"}}}))).ID, "completed")
			var page struct{ Items []archiveJob }
			r.Do("GET", "/jobs?operation=evict", nil, 200, &page)
			r.awaitWait(page.Items[0].ID, "retry_backoff")
			release()
			r.from.wire.CutAll() // has a lost close sent again
			r.hurry(page.Items[0].ID, "completed")
		})
	}
}
