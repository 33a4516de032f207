package command

import (
	"strings"
	"testing"

	"signalbox/store/storetest"
)

// What a connection asks at every hint must not depend on how many commands there ever were.
func TestWaitingCommandsAreFoundByIndex(t *testing.T) {
	t.Parallel()
	db := storetest.Open(t)
	for _, query := range []string{sqlToSend, sqlWaiting} {
		if plan := strings.Join(storetest.Plan(t, db, query), "; "); !strings.Contains(plan, "daemon_commands_open") || strings.Contains(plan, "SCAN c") {
			t.Errorf("plan: %s", plan)
		}
	}
}
