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
	c := &Content{Identity: &pb.ResourceIdentity{InfohashV1: strings.Repeat("a", 40)}, Copies: []*Copy{{Report: &pb.CopyReport{EditedCount: 1}}}}
	if _, err := c.toMend(uuid.Nil); err == nil || !strings.Contains(err.Error(), "signalbox jobs transfer") {
		t.Errorf("got %v", err)
	}
}
