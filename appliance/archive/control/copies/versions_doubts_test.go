package copies

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
)

func TestACopyOfUnknownAgeThatDiffersIsNamed(t *testing.T) {
	keeper := func(fingerprint string, copiedAt *timestamppb.Timestamp) *Keeper {
		summary := &pb.ResourceSummary{Resource: &pb.ResourceRef{Identity: &pb.ResourceIdentity{TreeFingerprint: fingerprint}}}
		return &Keeper{Daemon: &Machine{Name: "nas"}, Path: "docs", Summary: summary, recorded: &pb.FolderOrigin{CopiedAt: copiedAt}}
	}
	then := &timestamppb.Timestamp{Seconds: 1}
	chosen := keeper("aa", then)
	for other, want := range map[*Keeper]int{keeper("bb", nil): 1, keeper("aa", nil): 0, keeper("bb", then): 0} {
		if got := undatedWarning(chosen, []*Keeper{chosen, other}, time.Time{}); len(got) != want {
			t.Errorf("%v: %q", other.Summary, got)
		}
	}
}
