package copies

import (
	"strings"
	"testing"

	"github.com/google/uuid"
)

// After a move the only good bytes may lie in a trash, which no inventory lists.
func TestALoneRottenCopyPointsToTheTrash(t *testing.T) {
	t.Parallel()
	rotten := &Copy{}
	if _, err := sources(rotten, []*Copy{rotten}, uuid.Nil); err == nil || !strings.Contains(err.Error(), "signalbox jobs restore") {
		t.Errorf("got %v", err)
	}
}
