package preflight

import (
	"strings"
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

func TestLateRefusalsAreForeseen(t *testing.T) {
	t.Parallel()
	dropped, adopted := good(), goodAdoption()
	dropped.Requested, dropped.AcceptDrop = archive.Indices(0), true
	adopted.Requested, adopted.AcceptDrop = archive.Indices(0), true
	adopted.SourceTree.Header.BackendState = pb.BackendState_BACKEND_STATE_STOPPED_INCOMPLETE
	adopted.SourceTree.Files[2].Completed = 64
	for want, f := range map[string]*Facts{
		`"Show/e1.mkv", which is left out and shares a piece`:    dropped,
		`"Show/e2.mkv", which is not complete; leave it stopped`: adopted,
	} {
		if got := conclude(f).GetMessage(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAbsentEmptyFileIsCarried(t *testing.T) {
	t.Parallel()
	f := good()
	f.TargetTree, f.TargetResource = aTree(nas, "r2", revision2), goodEviction().TargetResource
	f.SourceTree.Files[2], f.TargetTree.Files[2] = regular(2, "Show/empty", 0), regular(2, "Show/empty", 0)
	f.TargetTree.Files[2].Present = pb.DiskPresence_DISK_PRESENCE_ABSENT
	if d := f.delta(); d.Count() != 1 || !d.Contains(2) {
		t.Errorf("delta %v", d)
	}
}

func TestEmptyFileThatTheSourceLacksIsRefused(t *testing.T) {
	t.Parallel()
	for _, f := range []*Facts{good(), goodAdoption()} {
		f.SourceTree.Files[2] = regular(2, "Show/empty", 0)
		f.SourceTree.Files[2].Present = pb.DiskPresence_DISK_PRESENCE_ABSENT
		if got := conclude(f).GetMessage(); !strings.Contains(got, `"Show/empty" is missing at daemon `+f.Source.Name+"; create it") {
			t.Errorf("%v: %q", f.Operation, got)
		}
	}
}

func TestTorrentThatWasCopiedWithoutItsLinksCanBeMended(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ selected, byIndex, requested bool }{{false, false, false}, {true, false, true}, {false, true, true}} {
		f := good()
		atTarget(f, 1)
		f.Choice.ByIndex = c.byIndex
		f.SourceTree.Files[2].Kind, f.TargetTree.Files[2].Kind, f.TargetTree.Files[2].Selected = kindSymlink, kindSymlink, c.selected
		f.resolve()
		if d := checkTarget(f); f.Requested.Contains(2) != c.requested || (d != nil) != c.byIndex {
			t.Errorf("%+v: requested %v, %v", c, f.Requested, d)
		}
	}
}
