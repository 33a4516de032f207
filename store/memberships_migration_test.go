package store_test

import (
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeMakesNobodyAMemberAndNoKeyPersonal(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	for _, statement := range []string{
		`INSERT INTO people (id, kind, name, email, role, sessions_after, created_at, updated_at)
			VALUES (randomblob(16), 'person', 'Ada', 'ada@example.org', 'admin', 1, 1, 1)`,
		`INSERT INTO api_keys (id, name, prefix, key_hash, role, scopes, created_by, created_at)
			VALUES (randomblob(16), 'admin', 'z4k_', hex(randomblob(32)), 'admin', '["admin:*"]', 'local', 1)`,
	} {
		if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
			_, err := tx.Exec(statement)
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	var members, keys int
	err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		return tx.QueryRow(`SELECT (SELECT count(*) FROM memberships), count(*) FROM api_keys WHERE person_no IS NULL`).Scan(&members, &keys)
	})
	if err != nil || members != 0 || keys != 1 {
		t.Errorf("%d memberships, %d keys of nobody, %v", members, keys, err)
	}
}
