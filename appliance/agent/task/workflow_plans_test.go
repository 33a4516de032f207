package task

import (
	"strings"
	"testing"

	"signalbox/store/storetest"
)

func TestRolesAreFoundByIndexes(t *testing.T) {
	db := storetest.Open(t)
	for _, query := range []string{sqlWorkflowFacts, sqlRunsAround, sqlRetryHasSent} {
		plan := storetest.Plan(t, db, query)
		for _, step := range plan {
			readsAll := strings.HasSuffix(step, "(project_no=?)") || strings.HasSuffix(step, "(project_no=? AND engine=?)")
			scansTable := strings.HasPrefix(step, "SCAN tasks") || strings.HasPrefix(step, "SCAN s") || strings.HasPrefix(step, "SCAN x")
			if readsAll || scansTable || strings.Contains(step, "TEMP B-TREE") || strings.Contains(step, "AUTOMATIC") {
				t.Errorf("%s, in %q", step, plan)
			}
		}
	}
}
