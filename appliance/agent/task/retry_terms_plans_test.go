package task

import (
	"strings"
	"testing"

	"signalbox/store/storetest"
)

func TestRetryTermsAreFoundByIndexes(t *testing.T) {
	db := storetest.Open(t)
	for _, query := range []string{`SELECT ` + SQLRetryTerms + ` FROM tasks t WHERE t.task_no = ?`,
		`SELECT task_no FROM failure_reports WHERE ` + sqlMessageIsDone} {
		plan := storetest.Plan(t, db, query)
		for _, step := range plan {
			isScan := strings.HasPrefix(step, "SCAN") && step != "SCAN earlier" && step != "SCAN line" && !strings.Contains(step, "VIRTUAL") &&
				!strings.Contains(step, "CONSTANT") && !strings.Contains(step, "failure_reports_retried")
			if isScan || strings.Contains(step, "AUTOMATIC") {
				t.Errorf("%s, in %q", step, plan)
			}
		}
	}
}
