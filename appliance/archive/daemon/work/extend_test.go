//go:build linux

package work_test

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

func episodes() []torrenttest.Entry {
	return []torrenttest.Entry{{Path: "a", Data: torrenttest.Bytes(1, 40_000)}, {Path: "b", Data: torrenttest.Bytes(2, 50_000)},
		{Path: "c", Data: torrenttest.Bytes(3, 50_000)}, {Path: "d", Data: torrenttest.Bytes(4, 50_000)}, {Path: "e/f", Data: torrenttest.Bytes(5, 50_000)}}
}

// extending copies b, and defines a job for a and d. That replaces the partial a, adds fragments to the partial c, creates e/f,
// and must keep b, which it does not request.
func extending(t *testing.T, meanwhile func(*rig)) *rig {
	r := newRig(t)
	r.torrent(torrenttest.Options{Version: torrenttest.V1, Name: "shows"}, episodes())
	r.start()
	explodeMiddle(r)
	r.all()
	r.next()
	meanwhile(r)
	policies := r.def.Policies
	r.transfer("shows", 0, 3)
	there := r.tree(r.dst, r.resource).Header
	r.def.Policies, r.def.RequiredCapabilities = policies, []string{archive.ExtendSelection}
	r.def.Tree = &pb.TreePlan{SourceShapeRevision: r.tree(r.src, r.resource).Header.GetShapeRevision(),
		Refresh: &pb.Refresh{ResourceId: r.resource, ContentRevision: there.GetContentRevision(), ShapeRevision: there.GetShapeRevision()}}
	return r
}

func (r *rig) selectsEpisodes(want ...int) {
	r.t.Helper()
	tree := r.tree(r.dst, r.resource)
	for i, e := range episodes() {
		got, _ := os.ReadFile(r.dst.at("content", "shows/"+e.Path))
		f := tree.Files.Entry(i)
		if f.GetSelected() != slices.Contains(want, i) || f.GetSelected() && (f.GetCompletedBytes() != f.GetLogicalBytes() || !bytes.Equal(got, e.Data)) {
			r.t.Errorf("want the files %v, have %v", want, f)
		}
	}
}

func TestExtensionSurvivesKillAndCancel(t *testing.T) {
	for name, cancel := range map[string]bool{"resumed": false, "cancelled": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for n, stopped := 1, true; stopped; n += max(stride(), sweep.Length(5, 1)) {
				r := extending(t, func(*rig) {})
				had, stop := listing(t, r.dst.paths["content"]), &stopper{n: n}
				r.steps(stage, transfer)
				list, at := plan(r.def)[2:], 0
				at, stopped = r.until(stop, list)
				r.restart(nil)
				if cancel && r.dst.record == nil {
					must(t, r.undoTarget())
					same(t, "the copy", listing(t, r.dst.paths["content"]), had)
					r.selectsEpisodes(1)
				} else {
					if stopped {
						r.steps(list[at:]...)
					}
					r.close()
					r.selectsEpisodes(0, 1, 3)
				}
				if t.Failed() {
					t.Fatalf("killed at change %d, %s", n, stop.what())
				}
				r.discard()
			}
		})
	}
}

func TestExtensionReplacesNoForeignBytes(t *testing.T) {
	r := extending(t, func(r *rig) { r.dst.put("shows/d", []byte("my own cut"), 0o644) })
	had := listing(t, r.dst.paths["content"])
	r.steps(stage, transfer)
	r.fails(materialize, pb.ErrorCode_ERROR_CODE_PATH_CONFLICT)
	same(t, "the copy", listing(t, r.dst.paths["content"]), had)
}
