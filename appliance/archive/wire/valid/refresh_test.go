package valid_test

import (
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid/validtest"
)

// refreshSamples have the fields by which refreshes are held and undone.
func refreshSamples() map[string]proto.Message {
	hash := validtest.Hash(1)
	return map[string]proto.Message{
		"undo":   &pb.Refresh{ResourceId: "tree:1", ContentRevision: hash, ShapeRevision: hash, Undoes: []string{validtest.Job}},
		"undone": &pb.MaterializeEvidence{ProvenanceSha256: hash, Warning: "papers/cv is no longer in the trash"},
	}
}
