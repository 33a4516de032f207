//go:build linux

package work_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/layout"
)

// refresh writes the definition of a refresh of t, and brings its payload to the target.
func (r *rig) refresh(present, retired []string, changes ...func(*pb.Refresh)) {
	r.t.Helper()
	r.start()
	r.transfer("t")
	r.wholeTree()
	indices := func(tree *backend.Tree, names []string) *pb.IndexSet {
		var set []uint32
		for _, list := range []backend.FileList{tree.Files, tree.Others} {
			for i := range list.Len() {
				if f := list.Entry(i); slices.Contains(names, strings.TrimPrefix(f.GetPath(), "t/")) {
					set = append(set, f.GetIndex())
				}
			}
		}
		return archive.Indices(set...).Message()
	}
	id := r.find(r.dst, "t")
	tree := r.tree(r.dst, id)
	r.def.Baseline.BackendHasResource = true
	r.def.Baseline.Present = indices(r.tree(r.src, r.resource), present)
	r.def.Tree.Refresh = &pb.Refresh{ResourceId: id, ContentRevision: tree.Header.GetContentRevision(),
		ShapeRevision: tree.Header.GetShapeRevision(), Retired: indices(tree, retired)}
	for _, change := range changes {
		change(r.def.Tree.Refresh)
	}
	r.steps(plan(r.def)[:2]...)
}

// oldVersions are the files and links that refreshing retires.
var oldVersions = []string{"edited", "ro/gone", "was-file", "was-dir/ro/x", "was-link"}

// refreshing is a rig before MATERIALIZE of a refresh with every kind of change, and the portrait of its copy.
func refreshing(t *testing.T) (*rig, map[string]line) {
	r := newRig(t)
	t.Cleanup(r.discard)
	r.dst.plant(old, "edited=old", "ro/gone=g", "was-file=f", "was-dir/ro/x=x", "was-link>ro", "empty/")
	r.dst.plant(old.Add(time.Hour), "same=s", "link>same")
	r.src.plant(old.Add(time.Hour), "same=s", "link>same", "edited=new", "ro/twin+same", "was-file/ro/y=y", "was-dir=d", "was-link/gone=g", "fresh/")
	r.refresh([]string{"same", "link"}, append([]string{"was-dir", "was-dir/ro", "empty"}, oldVersions...))
	return r, r.dst.portrait()
}

func (r *rig) oldVersionsKept(had map[string]line) {
	r.t.Helper()
	trash := listing(r.t, r.dst.at("content", layout.TrashDir(r.def.GetJobId())))
	for _, name := range oldVersions {
		if got, want := trash["t/"+name], had["t/"+name]; got.sum != want.sum || got.mode != want.mode || got.mtime != want.mtime {
			r.t.Errorf("the old version of %s is %+v, was %+v", name, got, want)
		}
	}
}

func (r *rig) refreshed(had map[string]line) {
	r.t.Helper()
	r.close()
	same(r.t, "refreshed", r.dst.portrait(), r.src.portrait())
	r.oldVersionsKept(had)
	if e := r.dst.evidence[materialize].GetMaterialize(); e.GetFilesRetired() != 5 || e.GetRetiredBytes() != 6 {
		r.t.Errorf("evidence %v", e)
	}
}

func (r *rig) undoTarget() error {
	return r.dst.worker.Undo(r.t.Context(), r.job(r.dst), pb.CleanupPolicy_CLEANUP_POLICY_DISCARD_JOB_FILES)
}

func (r *rig) cancelledTo(had map[string]line) {
	r.t.Helper()
	r.restart(nil)
	must(r.t, r.undoTarget())
	r.close()
	same(r.t, "cancelled", r.dst.portrait(), had)
	r.noLeftovers()
}

func TestRefreshKilledAtEveryPoint(t *testing.T) {
	atEveryPoint(t, func(stop *stopper) *rig {
		r, had := refreshing(t)
		r.survive(stop, materialize, verifying, commit)
		r.refreshed(had)
		return r
	})
}

func TestRefreshFailsAtEveryPoint(t *testing.T) {
	needs.WholeSuite(t)
	atEveryPoint(t, func(stop *stopper) *rig {
		r, had := refreshing(t)
		stop.once = true
		r.restart(stop)
		_, err := r.run(materialize)
		r.restart(nil)
		if err != nil {
			same(t, "after the failure", r.dst.portrait(), had)
		}
		r.attempt++
		r.steps(materialize)
		r.refreshed(had)
		return r
	})
}

func TestRefreshCancelledAtEveryPoint(t *testing.T) {
	needs.WholeSuite(t)
	atEveryPoint(t, func(stop *stopper) *rig {
		r, had := refreshing(t)
		if _, stopped := r.until(stop, []pb.JobStep{materialize, verifying}); !stopped {
			if err := r.undoTarget(); !stop.stopped() { // the later points lie in the cancel itself
				must(t, err)
			}
		}
		r.cancelledTo(had)
		return r
	})
}

// On one file system the old version and the new one can both be the source's inode.
func TestRefreshOfOneInodeCancelledAtEveryPoint(t *testing.T) {
	atEveryPoint(t, func(stop *stopper) *rig {
		r := newRig(t)
		r.src.plant(old, "a=a")
		r.dst.plant(old, "b=b")
		must(t, os.Link(r.src.at("content", "t/a"), r.dst.at("content", "t/a")))
		r.refresh(nil, []string{"a", "b"})
		had := r.dst.portrait()
		r.until(stop, []pb.JobStep{materialize})
		r.cancelledTo(had)
		return r
	})
}

func TestRefreshOfACopyThatChanges(t *testing.T) {
	for _, c := range []struct {
		point, name string
		code        pb.ErrorCode
	}{
		{"materialize: built", "t/other", pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT},
		{"refresh: checked", "t/was-file", pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT},
		{"refresh: checked", "t/was-dir/theirs", pb.ErrorCode_ERROR_CODE_PATH_CONFLICT},
	} {
		r, _ := refreshing(t)
		var had map[string]line
		r.dst.reached = func(point string) {
			if point == c.point {
				r.dst.put(c.name, []byte("theirs"), 0o644)
				had = listing(t, r.dst.paths["content"])
			}
		}
		r.fails(materialize, c.code)
		copied(t, listing(t, r.dst.paths["content"]), had)
	}
}

func heldFor(t *testing.T, err error, code pb.ErrorCode) {
	t.Helper()
	var hold *daemon.Held
	if !errors.As(err, &hold) || hold.Detail.GetCode() != code || !strings.Contains(hold.Detail.GetMessage(), "/trash/") {
		t.Fatalf("%v, want a hold for %v that names the trash", err, code)
	}
}

func TestCancelledRefreshReplacesNothing(t *testing.T) {
	r, had := refreshing(t)
	r.steps(materialize)
	r.dst.put("t/edited", []byte("theirs"), 0o644)
	theirs := r.dst.portrait()["t/edited"]
	heldFor(t, r.undoTarget(), pb.ErrorCode_ERROR_CODE_PATH_CONFLICT)
	if now := r.dst.portrait(); now["t/edited"] != theirs || now["t/was-file"] != had["t/was-file"] {
		t.Errorf("%v", now)
	}
	must(t, os.Remove(r.dst.at("content", "t/edited")))
	r.cancelledTo(had)
}

func TestRefreshWithALostDatabase(t *testing.T) {
	r, had := refreshing(t)
	r.steps(materialize)
	r.dst.journal = &memory{rows: map[string]daemon.JournalEntry{}}
	_, err := r.run(materialize)
	heldFor(t, err, pb.ErrorCode_ERROR_CODE_STATE_LOST)
	heldFor(t, r.undoTarget(), pb.ErrorCode_ERROR_CODE_STATE_LOST)
	r.refreshed(had)
}

func TestRefreshLeavesASourceInsideTheCopy(t *testing.T) {
	r := newRig(t)
	r.dst.plant(old, "in/t/a=a", "in/.archive-control/owner=content")
	r.src.paths["content"] = r.dst.at("content", "t/in")
	r.refresh(nil, []string{"in/t", "in/t/a"})
	had := r.dst.portrait()
	r.fails(materialize, pb.ErrorCode_ERROR_CODE_UNSAFE_STATE)
	same(t, "refused", r.dst.portrait(), had)
}

func TestRefreshOfASingleFile(t *testing.T) {
	r := newRig(t)
	r.src.put("t", []byte("new"), 0o644)
	r.dst.put("t", []byte("old"), 0o600)
	had := r.dst.portrait()
	r.refresh(nil, []string{"t"})
	r.steps(materialize, verifying)
	same(t, "refreshed", r.dst.portrait(), r.src.portrait())
	r.cancelledTo(had)
}

// An editor has saved a as a new file and kept the old inode, which the copy shares, as its backup.
func TestRefreshLinksNoFilesThatTheSourceKeepsApart(t *testing.T) {
	r := newRig(t)
	r.src.plant(old, "a=a", "a~=a")
	must(t, os.Mkdir(r.dst.at("content", "t"), 0o755))
	must(t, os.Link(r.src.at("content", "t/a~"), r.dst.at("content", "t/a")))
	r.refresh([]string{"a"}, nil)
	r.steps(materialize, verifying)
	same(t, "refreshed", r.dst.portrait(), r.src.portrait())
}

func TestRefreshLeavesACopyThatIsUsedFromElsewhere(t *testing.T) {
	r, had := refreshing(t)
	r.dst.useBackend(crossSeeded{r.dst.backend})
	r.fails(materialize, pb.ErrorCode_ERROR_CODE_UNSAFE_STATE)
	same(t, "refused", r.dst.portrait(), had)
}
