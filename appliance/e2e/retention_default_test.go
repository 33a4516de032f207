package e2e

import (
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestRaisingTheServersRetentionIsEnough(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Do("POST", "/projects", map[string]any{"slug": "chosen", "name": "Chosen", "retention_days": 30}, http.StatusCreated, nil)
	s.NewProject("later")
	s.Do("PATCH", "/projects/later", map[string]any{"retention_days": 30}, http.StatusOK, nil)
	s.Do("PATCH", "/projects/default", map[string]any{"name": "Renamed"}, http.StatusOK, nil)
	s.Stop()
	s.Write(`INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
		VALUES (randomblob(16), 'released', 'As the upgrade leaves it', 'production', 'UTC', 30, 1, 'z4j-scheduler', 1, 1)`)

	s.Config.Agent.EventRetentionDays = 90
	s.Restart()
	for slug, want := range map[string]int{"default": 90, "chosen": 30, "later": 30, "released": 30} {
		var p shape.Project
		s.Do("GET", "/projects/"+slug, nil, http.StatusOK, &p)
		if p.RetentionDays != want || p.EffectiveRetentionDays != want {
			t.Errorf("%s asks for %d days and keeps %d, want %d", slug, p.RetentionDays, p.EffectiveRetentionDays, want)
		}
	}
}
