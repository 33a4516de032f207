package job

import (
	"slices"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
)

func TestRefreshAndEvictionOfOneCopyExcludeEachOther(t *testing.T) {
	t.Parallel()
	for _, def := range []*pb.JobDefinition{
		{Tree: &pb.TreePlan{Refresh: &pb.Refresh{ResourceId: "copy"}}},
		{Eviction: &pb.EvictionBasis{TargetCommit: &pb.CommitEvidence{Resource: &pb.ResourceRef{ResourceId: "copy"}}}},
	} {
		if got := reservations(def, 1, 2); !slices.Contains(got, Reservation{DaemonNo: 2, Kind: reserveResource, Name: "copy"}) {
			t.Errorf("%v reserves %v", def, got)
		}
	}
}
