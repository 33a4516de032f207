package preflight

import (
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
)

// restoreFacts restores into a directory of user 1000, from a destination whose daemon runs as another user.
func restoreFacts() *Facts {
	f := &Facts{Resource: &pb.ResourceSummary{ContentRootId: "docs"}, Destination: &pb.Destination{ContentRootId: "docs"},
		SourceStorage: []*pb.StorageEntry{{RootId: "docs", Path: "/backup/desk/docs", Publishing: &pb.Publishing{KeepsModes: true, Uid: 1026}}},
		TargetStorage: []*pb.StorageEntry{{RootId: "docs", Path: "/docs", Directory: &pb.DirectoryState{Ownership: &pb.Ownership{Uid: 1000, Gid: 100}}}}}
	f.AsOf = true
	return f
}

func TestALinkWithinABackedUpDirectoryDoesNotLeadOut(t *testing.T) {
	for text, want := range map[string]bool{"../b/2": false, "..": false, "/docs/b": false, "../..": true, "../../docs2": true, "/docs2": true, "/docs/../etc": true} {
		f, link := restoreFacts(), &File{Path: "a/link", rare: &extras{LinkText: text, LeadsOut: true}}
		if got := f.leadsOut(link); got != want {
			t.Errorf("%s leads out of the directory: %t", text, got)
		}
		if f.AsOf = false; !f.leadsOut(link) {
			t.Errorf("%s does not lead out of a folder that is copied alone", text)
		}
	}
}

func TestARestoreToTheOwnerChangesNoOwner(t *testing.T) {
	f, copied := restoreFacts(), &File{Path: "a/1", Ownership: folder.Ownership{Known: true, UID: 1026, GID: 50}}
	owner, other := folder.Ownership{Known: true, UID: 1000, GID: 100}, folder.Ownership{Known: true, UID: 1001, GID: 101}
	if was := f.ownershipBefore(copied, owner); was != owner {
		t.Errorf("the owner of the directory takes the file from %+v", was)
	}
	if was := f.ownershipBefore(copied, other); was != copied.Ownership {
		t.Errorf("another user takes the file from %+v", was)
	}
	f.SourceStorage[0].Publishing.SetsOwner = true
	if was := f.ownershipBefore(copied, owner); was != copied.Ownership {
		t.Errorf("a copy that keeps owners says %+v", was)
	}
}
