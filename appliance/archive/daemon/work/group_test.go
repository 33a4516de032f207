//go:build linux

package work_test

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// evictingWithTwin is evicting for a torrent whose files a second one has under the same names. twin is its ID.
func evictingWithTwin(t *testing.T) (r *rig, twin string) {
	r = evicting(t, torrenttest.V1)
	r.def.Eviction.Group = true
	raw := torrenttest.Make(torrenttest.Options{Version: torrenttest.V1, Name: "shows", Private: true}, entries())
	meta, err := torrent.Parse(raw)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(r.src.paths["metainfo"], "twin.torrent"), raw, 0o600))
	r.steps(verifying)
	return r, "torrent:" + meta.V1Hex()
}

// purgeTwin releases and purges the twin by a job of its own, and returns to the rig's job.
func (r *rig) purgeTwin(twin string) {
	r.t.Helper()
	def, journal, record, evidence := r.def, r.src.journal, r.src.record, r.src.evidence
	r.src.journal, r.src.record, r.src.evidence = &memory{rows: map[string]daemon.JournalEntry{}}, nil, map[pb.JobStep]*pb.StepEvidence{}
	h := r.tree(r.src, twin).Header
	r.def = &pb.JobDefinition{JobId: "01a2bbc2-d7e4-7ee4-9d2d-449852229d73", Operation: def.Operation, Source: h.GetResource(), Requested: def.Requested,
		SourceContentRevision: h.GetContentRevision(), Policies: def.Policies, Eviction: def.Eviction}
	r.steps(release, purge)
	r.def, r.src.journal, r.src.record, r.src.evidence = def, journal, record, evidence
}

// TestMemberIsReleasedAtEveryPoint kills the release of one member, and has the other one go for good before it continues. The
// files then leave with whichever is last, and the first can still be restored.
func TestMemberIsReleasedAtEveryPoint(t *testing.T) {
	atEveryPoint(t, func(stop *stopper) *rig {
		r, twin := evictingWithTwin(t)
		dir := r.src.at("content", "shows")
		files := func() map[string]line {
			all := listing(t, dir)
			for name, l := range all {
				if l.mode.IsDir() {
					delete(all, name)
				}
			}
			return all
		}
		had := files()
		_, stopped := r.until(stop, []pb.JobStep{release})
		r.restart(nil)
		same(t, "the files of the twin", files(), had)
		r.purgeTwin(twin)
		if stopped {
			r.steps(release)
		}
		if _, err := os.Lstat(dir); err == nil && len(files()) > 0 {
			t.Errorf("files of no torrent are left: %v", files())
		}
		r.steps(restore)
		same(t, "restored", files(), had)
		return r
	})
}

func TestGroupOfATorrent(t *testing.T) {
	t.Parallel()
	r, twin := evictingWithTwin(t)
	must(t, os.Link(r.src.at("content", "shows/c.bin"), r.src.at("content", "neighbour/library link")))
	g, err := r.src.worker.Group(t.Context(), r.tree(r.src, r.resource))
	must(t, err)
	if m := archive.FindMember(g.GetMembers(), twin); len(m.GetFiles()) == 0 || g.GetMemberCount() != 1 || g.GetLinkedInside() != nil {
		t.Errorf("group %v", g)
	}
	r.fails(release, pb.ErrorCode_ERROR_CODE_UNSAFE_STATE)
	r.def.Eviction.Group, r.def.Eviction.AllowLibraryLinks = false, true
	if d := r.fails(release, pb.ErrorCode_ERROR_CODE_UNSAFE_STATE); d.GetDetails()["resource_id"] != twin {
		t.Errorf("a job that may not leave a group: %v", d)
	}
}
