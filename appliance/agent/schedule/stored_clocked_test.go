package schedule

import (
	"database/sql"
	"testing"
	"time"

	"signalbox/store/migrations"
)

func TestStoredClockedTimesKeepTheirMoment(t *testing.T) {
	script, err := migrations.FS.ReadFile("0127_clocked_colons.sql")
	if err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("sqlite", t.TempDir()+"/schedules.db")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	want := time.Date(2027, 6, 1, 8, 15, 30, 0, time.UTC)
	for _, stored := range []string{"2027-06-01T08:1530", "2027-06-01 0815:30Z", "20270601t10:1530+02:00", "2027-06-01T08:15:30Z"} {
		var text string
		_, err := db.Exec(`DROP TABLE IF EXISTS schedules; CREATE TABLE schedules AS SELECT 'clocked' AS kind, '` + stored + `' AS expression;` + string(script))
		if err == nil {
			err = db.QueryRow(`SELECT expression FROM schedules`).Scan(&text)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseClocked(text, time.UTC); err != nil || !got.Equal(want) {
			t.Errorf("%s became %s: %v, %v", stored, text, got, err)
		}
	}
}
