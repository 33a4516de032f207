package valid_test

import (
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/archive/wire/valid/validtest"
)

func torrentStateSamples() map[string]proto.Message {
	limits := &pb.ShareLimits{Action: pb.LimitAction_LIMIT_ACTION_STOP, Mode: pb.LimitMode_LIMIT_MODE_ALL,
		Ratio: &pb.ShareLimit{Value: 2.5}, SeedingMinutes: &pb.ShareLimit{Unlimited: true}, IdleMinutes: &pb.ShareLimit{}}
	resource := treeSamples()["odd resource"].(*pb.ResourceSummary).GetResource()
	footprint := &pb.Footprint{RootId: "films", Path: "new/holiday", Bytes: 400, Marks: []uint64{1 << 63}}
	return map[string]proto.Message{
		"seeded resource": &pb.ResourceSummary{Resource: resource, ShareLimits: limits, Stopped: true,
			Seeding: &pb.SeedingFacts{Ratio: 1.5, Seconds: 60, UploadedBytes: 1000}},
		"unfinished selection": &pb.ResourceSummary{Resource: resource, Trackers: []string{"tracker.invalid"}, Privacy: pb.Privacy_PRIVACY_PRIVATE,
			PartialSelection: true, Selection: &pb.IndexSet{Ranges: []*pb.IndexRange{{First: 1, Last: 2}}}, Unfinished: true, HoldsTorrents: true, AllBusy: true},
		"resource on another mount": &pb.ResourceSummary{Resource: resource,
			Mounts: []*pb.Mount{{Path: "nas", Device: 64, Drives: []string{"sdb"}, Remote: true, Encloses: true}}},
		"changed resource": &pb.ResourceSummary{Resource: resource, ReadState: pb.ReadState_READ_STATE_CHANGED, ChangedPath: "a/b", ChangeId: 7,
			NewestMtime: &timestamppb.Timestamp{Seconds: 1e9}},
		"resource with a footprint": &pb.ResourceSummary{Resource: resource, Footprint: footprint},
		"query that creates a root": &pb.InventoryQuery{QueryId: validtest.UUID(8), Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE, PageSize: 1,
			Purpose: pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW, CreateRoot: &pb.RootRequest{RootId: "desk.docs", Machine: "desk", Directory: "docs"}},
		"query for traces": &pb.InventoryQuery{QueryId: validtest.UUID(8), Scope: pb.InventoryScope_INVENTORY_SCOPE_RESOURCES, PageSize: 1,
			Purpose: pb.InventoryPurpose_INVENTORY_PURPOSE_JOB_MONITORING, ResourceIds: []string{"tree:1"}, Footprints: []*pb.Footprint{footprint}},
		"traces": &pb.InventoryChunk{QueryId: validtest.UUID(8), CommandId: validtest.UUID(1), SnapshotId: validtest.UUID(32), Revision: 4, LastChunk: true,
			Traces: []*pb.Trace{{Bytes: 400}, {Moved: true}, {Unknown: true}}},

		"settled change":           &pb.CopyReport{Resource: resource, SettledChangeId: 7},
		"destination with a state": &pb.Destination{ContentRootId: "films", ShareLimits: limits, Stopped: true},
		"root of a client": &pb.StorageEntry{RootId: "films", RootKind: pb.RootKind_ROOT_KIND_CONTENT, Backend: &pb.BackendTraits{Kind: "transmission",
			Version: "3.00", Rereads: pb.Reread_REREAD_ALL, RereadsPartial: pb.Reread_REREAD_ALL, NoHybrid: true, NoV2Only: true, NeedsPadding: true,
			NoSeedingTimeLimit: true, NoIdleLimit: true, CategoryAsLabel: true, DeletesAtLimit: true, LimitAction: true, LimitMode: true,
			DeletingCategories: []string{"tv"}, KeepingCategories: []string{"tv/keep"}}},
	}
}

func TestTorrentStateRules(t *testing.T) {
	for field, m := range map[string]proto.Message{
		"ratio.value":           &pb.ShareLimits{Ratio: &pb.ShareLimit{Value: -1}},
		"idle_minutes.value":    &pb.ShareLimits{IdleMinutes: &pb.ShareLimit{Value: math.Inf(1)}},
		"seeding_minutes.value": &pb.ShareLimits{SeedingMinutes: &pb.ShareLimit{Unlimited: true, Value: 1}},
		"ratio":                 &pb.SeedingFacts{Ratio: math.NaN()},
		"rereads":               &pb.BackendTraits{Kind: "transmission"},
	} {
		if err := valid.Message(m); err == nil || !strings.HasPrefix(err.Error(), field+": ") {
			t.Errorf("%s: %v", field, err)
		}
	}
}
