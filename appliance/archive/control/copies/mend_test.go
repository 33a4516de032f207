package copies

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
)

// After a move the only good bytes may lie in a trash, which no inventory lists.
func TestALoneRottenCopyPointsToTheTrash(t *testing.T) {
	t.Parallel()
	rotten := &Copy{}
	if _, err := sources(rotten, []*Copy{rotten}, uuid.Nil); err == nil || !strings.Contains(err.Error(), "signalbox jobs restore") {
		t.Errorf("got %v", err)
	}
}

func TestATorrentThatLacksAFilePointsToATransfer(t *testing.T) {
	t.Parallel()
	c := &Content{Identity: &pb.ResourceIdentity{InfohashV1: strings.Repeat("a", 40)}, Copies: []*Copy{{DaemonNo: 1, Daemon: "box",
		Report: &pb.CopyReport{EditedCount: 1}, Summary: &pb.ResourceSummary{ContentRootId: "torrents", RelativeDir: "my music"}}}}
	if _, err := c.toMend(uuid.Nil); err == nil || !strings.Contains(err.Error(), "no other daemon has a complete copy") {
		t.Errorf("got %v", err)
	}
	c.Copies = append(c.Copies, &Copy{DaemonNo: 2, Daemon: "nas", ResourceID: "torrent:a", Complete: true})
	const want = "`signalbox jobs transfer nas torrent:a box --root torrents --dir 'my music'`"
	if _, err := c.toMend(uuid.Nil); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v", err)
	}
}
