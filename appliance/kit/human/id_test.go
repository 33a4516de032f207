package human

import (
	"strings"
	"testing"

	"github.com/google/uuid"
)

func TestShortIDsOfOneMomentDiffer(t *testing.T) {
	seen := map[string]bool{}
	for range 5000 {
		id := uuid.Must(uuid.NewV7()).String()
		short := ShortID(id)
		if seen[short] || !strings.HasPrefix(id, short) || short == id {
			t.Fatalf("%s is shown as %s; seen before: %t", id, short, seen[short])
		}
		seen[short] = true
	}
	for id, want := range map[string]string{"5d1a0c3e-91b2-4f6e-8a77-0123456789ab": "5d1a0c3e", "t-1": "t-1", "ääääääääää": "ääääääää"} {
		if got := ShortID(id); got != want {
			t.Errorf("%s is shown as %s", id, got)
		}
	}
}
