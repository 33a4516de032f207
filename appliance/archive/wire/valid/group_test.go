package valid_test

import (
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid/validtest"
)

// groupSamples hold the fields that only peers with content.groups exchange.
func groupSamples() map[string]proto.Message {
	members := []*pb.GroupMember{{ResourceId: "torrent:2", Name: "pack", Files: []*pb.SharedFiles{{First: 1, MemberFirst: 2, Count: 3}}}}
	tree, def := validtest.Tree(), validtest.Definition()
	tree.Group = &pb.FileGroup{Members: members, MemberCount: 1, Outsiders: []string{"tree:1"}, LinkedInside: def.Requested}
	return map[string]proto.Message{
		"grouped tree": tree, "grouped baseline": &pb.TargetBaseline{Group: members, HeldBy: members},
		"grouped resource": &pb.ResourceSummary{Resource: tree.Resource, GroupMembers: []string{"torrent:2"}},
		"grouped eviction": &pb.EvictionBasis{TargetCommit: validtest.Evidence()[pb.JobStep_JOB_STEP_COMMIT].GetCommit(), Group: true},
	}
}
