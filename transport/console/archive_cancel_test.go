package console_test

import (
	"os"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestACompletedMoveIsCancelledFromItsPage(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	preview := r.preview(r.nas, "move", "policies.trash_retention_seconds", "2d")
	move := r.until(r.post(preview.leads("Move…"), "confirm", "holiday").path, "holiday completed")
	r.until("/jobs", "keep on attic in trash")
	ask := r.get(move.path).leads("Cancel job…")
	r.get(ask).shows("The copy at the target stays.").lacks("Nothing that the job made")
	r.post(ask).shows("The cancel came too late for the copy").lacks("Cancel job…")
	r.until("/jobs", "keep on attic restored")
	r.get(move.path).shows("The cancel came too late for the copy")
	if _, err := os.Stat(r.nas.Path(appliancetest.ContentRoot, "holiday/beach/1.jpg")); err != nil {
		t.Error(err)
	}
}
