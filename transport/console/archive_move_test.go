package console_test

import (
	"context"
	"os"
	"sync/atomic"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestAMoveAfterACopyShowsItsEvictionAndIsUndone(t *testing.T) {
	t.Parallel()
	var verified atomic.Int32
	gate, open := context.WithCancel(t.Context())
	r := newArchiveRig(t, func(_, attic *appliancetest.Machine) {
		attic.Options.Reached = func(point string) {
			if point == "verify: read" && verified.Add(1) == 3 { // the copy's, the move's, and then the eviction's
				<-gate.Done()
			}
		}
	})
	r.until(r.post(r.preview(r.nas, "transfer", "copy", "true").leads("Copy…")).path, "holiday completed")
	preview := r.preview(r.nas, "move", "policies.trash_retention_seconds", "2d").shows("holiday ready")
	move := r.until(r.post(preview.leads("Move…"), "confirm", "holiday").path, "holiday evicting").shows("Cancel job…").lacks("Undo")
	r.get("/jobs").shows("Move from nas to attic evicting")
	r.get(move.leads("Cancel job…")).shows("The copy at the target stays.").lacks("Nothing that the job made")
	open()
	move = r.until(move.path, "holiday in trash").lacks("Cancel job")
	file := r.nas.Path(appliancetest.ContentRoot, "holiday/beach/1.jpg")
	if _, err := os.Stat(file); !os.IsNotExist(err) {
		t.Errorf("the source is still there: %v", err)
	}
	r.post(move.leads("Undo…")).shows()
	r.until(move.path, "holiday restored").lacks("Undo…")
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
}

func TestRoutesAreOneClickAway(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	r.get(r.get("/daemons").leads("Routes")).shows("Routes", "up")
	r.get(r.get("/jobs/new").leads("To reach another machine")).shows("New route")
}
