package daemon

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

func TestOlderControlHearsNothingOfATorrentsState(t *testing.T) {
	for _, c := range []struct{ full, older proto.Message }{
		{&pb.ResourceSummary{Category: "tv", Stopped: true, ShareLimits: &pb.ShareLimits{}, Seeding: &pb.SeedingFacts{Ratio: 2}}, &pb.ResourceSummary{Category: "tv"}},
		{&pb.StorageEntry{RootId: "main", Backend: &pb.BackendTraits{Kind: "transmission"}}, &pb.StorageEntry{RootId: "main"}},
	} {
		for capability, want := range map[string]proto.Message{archive.CapTorrentState: c.full, archive.CapTree: c.older} {
			got := proto.Clone(c.full)
			if (&session{accepted: []string{capability, archive.CapLimitAction}}).fit(got); !proto.Equal(got, want) {
				t.Errorf("with %s alone: %v, want %v", capability, got, want)
			}
		}
	}
}

func TestOlderControlHearsNothingOfTheActionAtALimit(t *testing.T) {
	s, ratio := &session{accepted: []string{archive.CapTorrentState}}, &pb.ShareLimit{Value: 2}
	resource := &pb.ResourceSummary{ShareLimits: &pb.ShareLimits{Ratio: ratio, Action: pb.LimitAction_LIMIT_ACTION_STOP, Mode: pb.LimitMode_LIMIT_MODE_ALL}}
	root := &pb.StorageEntry{Backend: &pb.BackendTraits{LimitAction: true, LimitMode: true}}
	s.fit(resource)
	s.fit(root)
	if !proto.Equal(resource.ShareLimits, &pb.ShareLimits{Ratio: ratio}) || !proto.Equal(root.Backend, &pb.BackendTraits{}) {
		t.Errorf("%v, %v", resource, root)
	}
}
