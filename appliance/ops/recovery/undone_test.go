package recovery_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/recovery"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestARestoreNamesWhatWillRunAsBefore(t *testing.T) {
	db := storetest.Open(t)
	log := audit.New(audit.NewKeys(secret.NewBytes([]byte(strings.Repeat("a", 32)))))
	record := func(action, name string) {
		testkit.NoError(t, db.Update(t.Context(), "test", func(tx *store.Tx) error {
			return access.Record(tx, log, access.Principal{ID: "local"}, action, 0, "thing", "id", map[string]any{"name": name})
		}))
	}
	record("schedule.created", "billing")
	backup := db.Path() + ".backup"
	testkit.NoError(t, db.Backup(t.Context(), backup))
	record("schedule.triggered", "billing")
	record("schedule.deleted", "billing")
	record("bridge.guests.set", "team")
	record("archive.policy.update", "move")
	user, server := access.Principal{ID: "local"}, access.Principal{Kind: "sweep"}
	for _, p := range []access.Principal{user, server} { // the server only repeats a user's cancel
		testkit.NoError(t, db.Update(t.Context(), "test", func(tx *store.Tx) error {
			return access.Record(tx, log, p, "command.issue.cancel_task", 0, "command", "id", map[string]any{"target_id": "celery:void"})
		}))
	}

	testkit.NoError(t, db.Close())
	var carried recovery.Carryover
	testkit.Must(store.Restore(t.Context(), backup, db.Path(), time.Now(), carried.Apply))
	var got []string
	for _, c := range carried.Undone {
		got = append(got, c.Action+" "+c.Target)
	}
	want := []string{"schedule.deleted billing", "bridge.guests.set team", "archive.policy.update move", "command.issue.cancel_task celery:void"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
