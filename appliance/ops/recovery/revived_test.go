package recovery_test

import (
	"slices"
	"strings"
	"testing"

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
	r := store.Restored{Path: db.Path() + ".backup", Kept: db.Path()}
	testkit.NoError(t, db.Backup(t.Context(), r.Path))
	record("schedule.triggered", "billing")
	record("schedule.deleted", "billing")
	record("bridge.guests.set", "team")
	record("archive.policy.disable", "move")
	user, server := access.Principal{ID: "local"}, access.Principal{Kind: "sweep"}
	for _, p := range []access.Principal{user, server} { // the server only repeats a user's cancel
		testkit.NoError(t, db.Update(t.Context(), "test", func(tx *store.Tx) error {
			return access.Record(tx, log, p, "command.issue.cancel_task", 0, "command", "id", map[string]any{"target_id": "celery:void"})
		}))
	}

	var got []string
	for _, c := range testkit.Must(testkit.Must(recovery.UndoneBy(t.Context(), r)).Changes(t.Context())) {
		got = append(got, c.Action+" "+c.Target)
	}
	want := []string{"schedule.deleted billing", "bridge.guests.set team", "archive.policy.disable move", "command.issue.cancel_task celery:void"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMessagesOfADatabaseFromBeforeTheyCouldChange(t *testing.T) {
	db := storetest.Open(t)
	testkit.NoError(t, db.Update(t.Context(), "test", func(tx *store.Tx) error {
		_, err := tx.Exec(`ALTER TABLE room_items RENAME COLUMN deleted_at TO unknown`)
		return err
	}))
	undone := testkit.Must(recovery.UndoneBy(t.Context(), store.Restored{Path: db.Path(), Kept: db.Path()}))
	got, err := undone.Messages(t.Context())
	if err != nil || len(got) > 0 {
		t.Errorf("got %v, %v", got, err)
	}
}
