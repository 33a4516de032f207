//go:build linux

package work_test

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/layout"
)

// undoing is a rig before the undo of a refresh with every kind of change, the copy before that refresh, and its trash.
func undoing(t *testing.T) (r *rig, had map[string]line, trash string) {
	r, had = refreshing(t)
	r.steps(materialize, verifying, commit)
	r.close()
	refresh := r.def.GetJobId()
	r.dst.earlier = r.dst.journal
	r.next()
	r.adopt("t")
	h := r.tree(r.dst, r.resource).Header
	r.def.Tree = &pb.TreePlan{Refresh: &pb.Refresh{ResourceId: r.resource, ContentRevision: h.GetContentRevision(),
		ShapeRevision: h.GetShapeRevision(), Undoes: []string{refresh}}}
	return r, had, r.dst.at("content", layout.TrashDir(refresh))
}

func TestUndoOfARefreshKilledAtEveryPoint(t *testing.T) {
	needs.WholeSuite(t)
	atEveryPoint(t, func(stop *stopper) *rig {
		r, had, trash := undoing(t)
		r.survive(stop, materialize, verifying, commit)
		r.close()
		same(t, "undone", r.dst.portrait(), had)
		if _, err := os.Stat(trash); !os.IsNotExist(err) {
			t.Errorf("the emptied trash is still there: %v", err)
		}
		if got, err := os.ReadFile(r.dst.at("content", layout.TrashDir(r.def.GetJobId())+"/t/edited")); string(got) != "new" {
			t.Errorf("the newer version is %q: %v", got, err)
		}
		return r
	})
}

func TestUndoOfARefreshCancelledAtEveryPoint(t *testing.T) {
	needs.WholeSuite(t)
	atEveryPoint(t, func(stop *stopper) *rig {
		r, had, _ := undoing(t)
		refreshed := r.dst.portrait()
		if _, stopped := r.until(stop, []pb.JobStep{materialize}); !stopped {
			if err := r.undoTarget(); !stop.stopped() { // the later points lie in the cancel itself
				must(t, err)
			}
		}
		r.restart(nil)
		must(t, r.undoTarget())
		same(t, "cancelled", r.dst.portrait(), refreshed)
		r.def.JobId = r.def.Tree.Refresh.Undoes[0]
		r.oldVersionsKept(had)
		return r
	})
}

func TestUndoOfARefreshSaysWhatItLacks(t *testing.T) {
	for _, c := range []struct {
		warning, edited string
		spoil           func(r *rig, trash string) error
	}{
		{"t/edited is no longer in the trash", "new", func(_ *rig, trash string) error { return os.Remove(trash + "/t/edited") }},
		{"t/edited has changed in the trash", "new", func(_ *rig, trash string) error { return os.WriteFile(trash+"/t/edited", []byte("rot"), 0o644) }},
		{"no longer has its record", "old", func(r *rig, _ string) error {
			r.dst.earlier = &memory{rows: map[string]daemon.JournalEntry{}}
			return nil
		}},
	} {
		r, had, trash := undoing(t)
		must(t, c.spoil(r, trash))
		r.steps(materialize, verifying, commit)
		warning := r.dst.evidence[materialize].GetMaterialize().GetWarning()
		edited, _ := os.ReadFile(r.dst.at("content", "t/edited"))
		if !strings.Contains(warning, c.warning) || string(edited) != c.edited {
			t.Errorf("warning %q and version %q, want %q and %q", warning, edited, c.warning, c.edited)
		}
		for _, name := range oldVersions[1:] {
			if got := r.dst.portrait()["t/"+name]; got != had["t/"+name] {
				t.Errorf("%s: %s is %+v", c.warning, name, got)
			}
		}
	}
}

func TestUndoOfARefreshWithoutItsTrashChangesNothing(t *testing.T) {
	r, _, trash := undoing(t)
	refreshed := r.dst.portrait()
	must(t, os.RemoveAll(trash))
	r.fails(materialize, pb.ErrorCode_ERROR_CODE_NOT_FOUND)
	same(t, "refused", r.dst.portrait(), refreshed)
}
