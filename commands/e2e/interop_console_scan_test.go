//go:build interop

package e2e

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/transport/console"
)

func TestInteropConsoleScansInSteps(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.WriteHistory(30_004)
	base := s.URL() + console.Prefix
	visitor := browser.Enter(t, sample.Open(t, s.URL(), s.Config.DataDir), base, nil, "operator")
	given := map[string]any{"base": base, "cookies": visitor.Cookies()}
	browser.Run(t, "scan.js#pickADay", given, nil)
	browser.Run(t, "scan.js#inSteps", given, nil)

	// A ranking reads 250,000 tasks in one step.
	s.Stop()
	s.Write(`WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 225000)
INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, runtime_ms, created_at, updated_at)
SELECT unhex(printf('%032x', i)), 1, 'celery', i, iif(i = 1, 'rare', 'old'), 'success', 'normal', 950, ?1, ?1 FROM n`,
		s.Now().Add(-3*time.Hour).UnixMicro())
	s.Write(`UPDATE task_segments SET state = 'stale'`)
	s.Restart()
	given["base"] = s.URL() + console.Prefix
	browser.Run(t, "scan.js#rankInSteps", given, nil)
}
