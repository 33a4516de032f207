package store

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/fault"
)

const litestreamTables = `CREATE TABLE _litestream_seq (id INTEGER PRIMARY KEY, seq INTEGER);
CREATE TABLE _litestream_lock (id INTEGER);
INSERT INTO _litestream_seq VALUES (1, 42);`

// execOutside changes the file as another program would.
func execOutside(t *testing.T, path, statements string) {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.Exec(statements)
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestSchemaWithUnknownTablesAndIndexesWarns(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	execOutside(t, path, litestreamTables+"CREATE INDEX mine ON kids(a)")
	for _, when := range []string{"upgrade", "restart"} {
		var log strings.Builder
		db := openWith(t, Options{Path: path, Schema: schemaV3, Migrations: scriptFS(scriptV2, scriptV3),
			Log: zerolog.New(&log).Level(zerolog.WarnLevel)})
		checkMigrated(t, db)
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		if want := `["index mine","table _litestream_lock","table _litestream_seq"]`; !strings.Contains(log.String(), want) {
			t.Errorf("%s: no warning about %s in %q", when, want, log.String())
		}
	}
}

func TestSchemaChangesThatRefuse(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]string{
		"DROP TABLE b":                                                "table b",
		"DROP INDEX a_by_x":                                           "index a_by_x",
		"ALTER TABLE b ADD COLUMN c INT":                              "table b",
		"DROP INDEX a_by_x; CREATE INDEX a_by_x ON a(y)":              "index a_by_x",
		"CREATE TRIGGER t AFTER INSERT ON a BEGIN DELETE FROM b; END": "trigger t",
		"CREATE TABLE c(d); CREATE TRIGGER t AFTER INSERT ON c BEGIN DELETE FROM b; END": "trigger t",
		"CREATE VIEW v AS SELECT x FROM a":                                               "view v",
	} {
		o := Options{Path: filepath.Join(t.TempDir(), "x.db"), Schema: schemaV3, Migrations: scriptFS()}
		startAndStop(t, o)
		execOutside(t, o.Path, litestreamTables+change)
		_, err := Open(t.Context(), o)
		if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), want+"\n") || strings.Contains(err.Error(), "_litestream") {
			t.Errorf("%s: %v, want a refusal that names only %s", change, err, want)
		}
	}
}

// A first start that was cut short leaves an empty file, and Litestream adds its tables to any file it is told to watch.
func TestSchemaIsCreatedWhereLitestreamCameFirst(t *testing.T) {
	t.Parallel()
	o := Options{Path: filepath.Join(t.TempDir(), "x.db"), Schema: "NONSENSE"}
	if _, err := Open(t.Context(), o); err == nil {
		t.Fatal("the first start succeeded")
	}
	execOutside(t, o.Path, litestreamTables)
	o.Schema = testSchema
	mustUpdate(t, openWith(t, o), insert("a"))
}

// Running schema.sql to compare with it would double the time of a start.
func TestRealSchemaIsRecognisedByItsText(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../schema.sql")
	if err != nil {
		t.Fatal(err)
	}
	schema := string(text)
	live, err := wantedSchema(t.Context(), schema)
	if err != nil {
		t.Fatal(err)
	}
	if !sameStatements(schema, live) {
		t.Error("schema.sql has a statement that SQLite stores in other words, or that makes more than one object")
	}
	for _, other := range []string{schema + "CREATE TABLE more (a);", "DROP TABLE meta;" + schema, strings.Replace(schema, "BLOB NOT NULL", "BLOB", 1), ""} {
		if sameStatements(other, live) {
			t.Errorf("a schema of %d bytes passes for the one of %d", len(other), len(schema))
		}
	}
}
