package daemon

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

func TestOlderServerIsNotSentWhatALimitDeletes(t *testing.T) {
	s := &session{accepted: []string{archive.CapTorrentState, archive.CapLimitAction}}
	tree := &pb.ContentTree{DeletedAtLimit: true}
	root := &pb.StorageEntry{Backend: &pb.BackendTraits{DeletesAtLimit: true, DeletingCategories: []string{"tv"}, KeepingCategories: []string{"tv/keep"}}}
	s.fit(tree)
	s.fit(root)
	if tree.DeletedAtLimit || !proto.Equal(root.Backend, &pb.BackendTraits{DeletesAtLimit: true}) {
		t.Errorf("%v, %v", tree, root)
	}
}

func TestOlderServerIsNotSentDisks(t *testing.T) {
	tree := &pb.ContentTree{Disks: &pb.Disks{RootMark: "a"}}
	(&session{accepted: []string{archive.CapTree}}).fit(tree)
	if tree.Disks != nil {
		t.Errorf("%v", tree)
	}
}
