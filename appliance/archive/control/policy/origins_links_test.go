package policy

import (
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

func TestTheCutOfTheLinksOutlastsTheirSelection(t *testing.T) {
	const most = archive.MaxRootLinks
	for _, c := range []struct {
		name         string
		hard         int
		folders      map[string]string
		wantRecorded int
		wantCut      bool
	}{
		{"all fit", most, map[string]string{"a": "1", "b": "1"}, most, false},
		{"a symbolic link is one too many", most, map[string]string{"a": "1", "b": "1", "latest": "1"}, most + 1, true},
		{"it has a copy of its own", most + 1, map[string]string{"a": "1", "b": "1"}, most + 1, true},
		{"a target takes no more", most + 1, map[string]string{"a": "1", "b": "1", "latest": "1"}, most + 1, true},
		{"other folders fill the list", most + 1, map[string]string{"z": "1"}, 0, true},
	} {
		listed := []*pb.RootLink{{Path: "latest", LinkText: "a"}}
		for range c.hard {
			listed = append(listed, &pb.RootLink{Path: "b/file", SameAs: "a/file"})
		}
		links, isCut := (&linkNews{folders: c.folders}).toRecord(listed)
		if len(links) != c.wantRecorded || isCut != c.wantCut {
			t.Errorf("%s: %d links are recorded, and cut is %v", c.name, len(links), isCut)
		}
	}
}
