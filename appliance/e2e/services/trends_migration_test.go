package services

import (
	"testing"
	"time"

	"signalbox/appliance/agent/trend"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeSaysFromWhenTrendsCount(t *testing.T) {
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	var last time.Time
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		last = tx.Now().Add(-2 * time.Hour)
		_, err := tx.Exec(`INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active,
			default_scheduler_owner, created_at, updated_at)
			SELECT randomblob(16), value, value, 'production', 'UTC', 10, 1, 'z', 0, 0 FROM json_each('["used","unused"]')`)
		if err == nil {
			_, err = tx.Exec(`INSERT INTO agents (id, project_no, name, token_hash, protocol_version, framework_adapter,
				engine_adapters, scheduler_adapters, capabilities, state, host, created_at, updated_at)
				VALUES (randomblob(16), 1, 'a', hex(randomblob(32)), '0', 'unknown', '[]', '[]', '{}', 'unknown', '{}', 0, 0)`)
		}
		if err == nil {
			_, err = tx.Exec(`INSERT INTO events (id, project_no, agent_no, engine, task_id, kind, occurred_at, payload)
				VALUES (randomblob(16), 1, 1, 'celery', 't', 'task.failed', ?, '{}')`, last)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	trends := trend.New(storetest.Reopen(t, old))
	for _, c := range []struct {
		project int64
		last    time.Duration
		want    time.Time
	}{{1, 3 * time.Hour, last}, {1, time.Hour, time.Time{}}, {2, 3 * time.Hour, time.Time{}}} {
		got, err := trends.Read(t.Context(), c.project, trend.Query{Range: trend.Range{Last: c.last}})
		if err != nil || !got.CountedSince.Equal(c.want) {
			t.Errorf("%+v: counted since %s, %v", c, got.CountedSince, err)
		}
	}
}
