package registry

import (
	"strings"
	"testing"

	"signalbox/store/storetest"
)

func TestOpenAlertsAreListedWithoutTheClearedOnes(t *testing.T) {
	t.Parallel()
	if plan := strings.Join(storetest.Plan(t, storetest.Open(t), alertsQuery(false)), "; "); !strings.Contains(plan, "archive_alerts_open") {
		t.Error(plan)
	}
}
