package command

import (
	"strings"
	"testing"

	"signalbox/store/storetest"
)

// What a connection asks for every claim must not depend on how many commands there ever were.
func TestWaitingCommandsAreFoundByIndex(t *testing.T) {
	t.Parallel()
	db := storetest.Open(t)
	plan := strings.Join(storetest.Plan(t, db, sqlToSend), "; ")
	if !strings.Contains(plan, "daemon_commands_open") || strings.Contains(plan, "SCAN c") || strings.Contains(plan, "TEMP B-TREE") {
		t.Errorf("plan: %s", plan)
	}
}
