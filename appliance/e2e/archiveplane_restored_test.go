package e2e

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
)

func TestRepairFromARestoredCopy(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, kind := range []holding{inClients, withoutTorrent} {
		t.Run(string(kind), func(t *testing.T) { repairFromARestoredCopy(t, kind) })
	}
}

// repairFromARestoredCopy follows the advice for a corrupt copy whose source is in the trash. Nobody refreshes an inventory, and it
// is outside the hours of scrubs.
func repairFromARestoredCopy(t *testing.T, kind holding) {
	t.Parallel()
	r := newSafeRig(t, kind)
	key := r.content("pack", "listed", func(shape.Content) bool { return true }).Key
	for _, text := range []string{key, key[:17], strings.ToUpper(key[5:]), key[5:13]} {
		var found shape.Matches
		if r.Do("GET", fmt.Sprintf("/archive/resolve?kind=resource&daemon=%s&text=%s", r.from.ID, text), nil, 200, &found); len(found.Matches) != 1 {
			t.Errorf("%s names %v", text, found.Matches)
		}
	}
	evicted := r.awaitWait(r.startJob(r.preview(r.evict(r.transferID, "pack", nil))).ID, "retention").ID
	r.rot(r.to.machine, "pack/c")
	c := r.content("pack", "once", func(c shape.Content) bool { return len(c.Copies) == 1 })
	r.Do("POST", "/copies/"+c.Key+"/scrub", map[string]any{}, 202, nil)
	r.content("pack", "corrupt", func(c shape.Content) bool { return c.Verdict == "rotten" && !c.Copies[0].Scrub.Running })
	r.Do("POST", "/jobs/"+evicted+"/restore", map[string]any{}, 200, nil)
	r.await(evicted, "cancelled")
	r.await(r.startJob(r.mendPreview(c)).ID, "completed")
	r.content("pack", "safe", func(c shape.Content) bool {
		if x := c.Copies[0]; x.Daemon == "from" && x.Change() == "changed" {
			t.Fatalf("the restored copy shows as changed: %s", c.Reason)
		}
		return c.Verdict == "safe" && c.Copies[0].ReadAt != nil
	})
	r.neverAlarmed()
}
