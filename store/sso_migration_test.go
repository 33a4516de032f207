package store_test

import (
	"io/fs"
	"strings"
	"testing"
	"time"

	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

// TestUpgradeFindsTheLastSingleSignOn runs the statements of the script that fill its new columns.
func TestUpgradeFindsTheLastSingleSignOn(t *testing.T) {
	t.Parallel()
	names, _ := fs.Glob(migrations.FS, "*_sso_suspension.sql")
	script, err := migrations.FS.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	statements := []string{
		`INSERT INTO people (id, kind, name, email, role, sessions_after, created_at, updated_at)
			VALUES (zeroblob(16), 'person', 'Ada', 'ada@example.org', 'user', 1, 1, 1)`,
		`INSERT INTO sso_identities (person_no, issuer, subject, by_allowlist) VALUES (1, 'proxy', 'ada', 1), (1, 'https://unused', 'ada', 1)`,
		`INSERT INTO audit_log (event_id, action, target_type, target_id, result, outcome, metadata, occurred_at, key_id, mac)
			SELECT randomblob(16), 'person.login', 'person', '00000000-0000-0000-0000-000000000000', 'success', 'allow', column1, column2, '', zeroblob(32)
			FROM (VALUES ('{"issuer":"proxy"}', 1), ('{"issuer":"proxy"}', 2), ('{}', 3))`,
	}
	for s := range strings.SplitSeq(string(script), ";\n") {
		at := strings.Index(s, "UPDATE ")
		if at >= 0 {
			statements = append(statements, s[at:])
		}
	}
	var confirmed string
	var linked time.Time
	err = storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) error {
		for _, s := range statements {
			if _, err := tx.Exec(s); err != nil {
				return err
			}
		}
		return tx.QueryRow(`SELECT group_concat(coalesce(confirmed_at, 'never') ORDER BY identity_no), min(linked_at) FROM sso_identities`).
			Scan(&confirmed, &linked)
	})
	if err != nil || confirmed != "2,never" || time.Since(linked).Abs() > 24*time.Hour {
		t.Errorf("confirmed %s, linked %v: %v", confirmed, linked, err)
	}
}
