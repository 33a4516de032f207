package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/store"
)

// former is a database that is attached to the draft of a restore.
type former struct {
	*store.Draft
	continues bool     // it holds all that the backup does, and what came next
	columns   []string // of both databases, as "main.table.column" and "former.table.column"
	words     *strings.Replacer
}

func selectLastAudited(tx store.Reader) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT max(occurred_at) FROM main.audit_log`)
}

// readFormer finds where the two databases part by their audit chains. Messages have no audit rows, so the last one is compared too.
func readFormer(d *store.Draft) (f former, err error) {
	f.Draft = d
	var fork int64
	err = d.QueryRow(`SELECT occurred_at, audit_no = (SELECT max(audit_no) FROM main.audit_log) AND NOT EXISTS (
			SELECT 1 FROM (SELECT id, room_no FROM main.room_items ORDER BY item_no DESC LIMIT 1) x
			WHERE NOT EXISTS (SELECT 1 FROM former.room_items WHERE id = x.id)`+sqlRoomStays+`)
		FROM main.audit_log a WHERE mac = (SELECT mac FROM former.audit_log WHERE audit_no = a.audit_no) ORDER BY audit_no DESC LIMIT 1`).
		Scan(&fork, &f.continues)
	if err := store.NoRowIsZero(err); err != nil {
		return f, err
	}
	known := fork
	if f.continues {
		known = math.MaxInt64
	}
	var version, formerVersion int
	if err := errors.Join(d.QueryRow(`PRAGMA main.user_version`).Scan(&version), d.QueryRow(`PRAGMA former.user_version`).Scan(&formerVersion)); err != nil {
		return f, err
	}
	f.words = strings.NewReplacer("CONTINUES", fmt.Sprint(f.continues), "SAME_SCHEMA", fmt.Sprint(version == formerVersion),
		"FORK", fmt.Sprint(fork), "KNOWN", fmt.Sprint(known), "NOW", fmt.Sprint(d.Now().UnixMicro()))
	f.columns, err = store.Column[string](d, `SELECT t.schema || '.' || t.name || '.' || c.name
		FROM pragma_table_list t, pragma_table_info(t.name, t.schema) c WHERE t.type = 'table'`)
	return f, err
}

// has reports whether both databases have a column, or the one that it names.
func (f former) has(column string) bool {
	return slices.Contains(f.columns, column) || slices.Contains(f.columns, "main."+column) && slices.Contains(f.columns, "former."+column)
}

func (f former) run(r carryRule) ([]carried, error) {
	if r.needs != "" && !f.has(r.needs) {
		return nil, nil
	}
	return store.All(f, func(row *store.Row) (c carried, err error) {
		c.Change = r.one
		err = row.Scan(&c.TargetType, &c.Target, &c.In)
		return c, err
	}, f.words.Replace(r.statement))
}

// copyRows takes the columns that both databases have. onConflict is IGNORE or REPLACE.
func (f former) copyRows(onConflict, table, where string) error {
	var shared []string
	for _, column := range f.columns {
		if name, ok := strings.CutPrefix(column, "main."+table+"."); ok && f.has(table+"."+name) {
			shared = append(shared, name)
		}
	}
	if len(shared) == 0 {
		return nil
	}
	_, err := f.Exec(fmt.Sprintf(`INSERT OR %[1]s INTO main.%[2]s (%[3]s) SELECT %[3]s FROM former.%[2]s WHERE %[4]s`,
		onConflict, table, strings.Join(shared, ", "), where))
	return err
}

// copySignIns gives users the second factors and linked accounts that they have now, to go with their passwords. Each statement
// reads the former database, so damage in that leaves no user without their factor.
func copySignIns(f former) error {
	if !f.continues {
		return nil
	}
	const known = `person_no IN (SELECT person_no FROM main.people JOIN former.people USING (person_no, id))`
	_, err := f.run(carryRule{needs: "second_factors.sealed",
		statement: `DELETE FROM main.second_factors WHERE person_no NOT IN (SELECT person_no FROM former.second_factors)`})
	return cmp.Or(err, f.copyRows("REPLACE", "second_factors", known), // which deletes the old recovery codes
		f.copyRows("IGNORE", "recovery_codes", known), f.copyRows("IGNORE", "sso_identities", known))
}

// admins says which kinds of admin of all projects there are.
type admins struct{ user, key bool }

// sqlAdminUsers selects their numbers from the database that is named.
func sqlAdminUsers(db string) string {
	return `SELECT person_no FROM ` + db + `.memberships m JOIN ` + db + `.people p USING (person_no)
		WHERE m.project_no IS NULL AND m.role = 'admin' AND p.disabled_at IS NULL`
}

// sqlAdminKey holds for the API keys of a database that may do everything. A user's key may do only what the user may.
func (f former) sqlAdminKey(db string) string {
	where := fmt.Sprintf(`role = 'admin' AND project_no IS NULL AND revoked_at IS NULL AND coalesce(expires_at > %d, 1)
		AND 'admin:*' IN (SELECT value FROM json_each(scopes))`, f.Now().UnixMicro())
	if f.has(db + ".api_keys.person_no") {
		where += ` AND person_no IS NULL`
	}
	return where
}

func selectAdmins(f former) (a admins, err error) {
	err = f.QueryRow(`SELECT EXISTS (SELECT 1 FROM main.api_keys WHERE ` + f.sqlAdminKey("main") + `)`).Scan(&a.key)
	if err == nil && f.has("main.memberships.role") {
		err = f.QueryRow(`SELECT EXISTS (` + sqlAdminUsers("main") + `)`).Scan(&a.user)
	}
	return a, err
}

// copyAdmins takes the admins of a former database that continues the backup, and returns their names.
func copyAdmins(f former, withKeys bool) (names []string, err error) {
	if f.has("memberships.role") {
		isAdmin := `person_no IN (` + sqlAdminUsers("former") + `)`
		if err := f.copyRows("REPLACE", "people", isAdmin); err != nil {
			return nil, err
		}
		if err := f.copyRows("REPLACE", "memberships", isAdmin+` AND project_no IS NULL`); err != nil {
			return nil, err
		}
		if names, err = store.Column[string](f, `SELECT 'user ' || email FROM former.people WHERE `+isAdmin); err != nil {
			return nil, err
		}
	}
	if !withKeys {
		return names, nil
	}
	if err := f.copyRows("IGNORE", "api_keys", f.sqlAdminKey("former")); err != nil {
		return nil, err
	}
	keys, err := store.Column[string](f, `SELECT 'API key ' || name FROM main.api_keys WHERE `+f.sqlAdminKey("main"))
	return append(names, keys...), err
}
