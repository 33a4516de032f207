//go:build linux

package work

import (
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
)

// A source whose bytes have rotted too still has the right digests in its hash cache, so the preview passes.
func TestAMendTakesOnlyTheBytesThatWereCommitted(t *testing.T) {
	for _, c := range []struct {
		recorded, path, read string
		torrent              *pb.TorrentFacts
		good                 bool
	}{{"1", "a", "1", nil, true}, {"1", "a", "2", nil, false}, {"1", "b", "1", nil, false}, {"", "a", "2", nil, false},
		{"1", "a", "2", &pb.TorrentFacts{}, false}, {"", "a", "2", &pb.TorrentFacts{}, true}} {
		plan := &pb.TreePlan{Refresh: &pb.Refresh{Mends: []*pb.FileFinding{{Path: "a", Sha256: c.recorded}}}}
		m := &build{job: &daemon.Job{Definition: &pb.JobDefinition{Tree: plan}}, manifest: &pb.TransferManifest{Torrent: c.torrent},
			files: []*target{{file: &pb.ManifestFile{Path: c.path, Sha256: c.read}}}}
		if err := m.provenGood(); (err == nil) != c.good {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
