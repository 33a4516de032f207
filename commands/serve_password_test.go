package commands

import (
	"database/sql"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

// The servers of most tests hash cheaply, so none of them would notice if serve did.
func TestServeHashesPasswordsAtTheirFullCost(t *testing.T) {
	t.Parallel()
	data := appliancetest.ShortDir(t)
	serveForTest(t, data)
	typist{t, data, []string{"SIGNALBOX_DATA_DIR=" + data}}.run("people create a@example.com --password", "long enough word\n", cli.ExitOK)
	var stored string
	db, err := sql.Open("sqlite", "file:"+filepath.Join(data, "signalbox.db")+"?mode=ro&_pragma=busy_timeout(5000)")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.QueryRow(`SELECT password_hash FROM people WHERE email = 'a@example.com'`).Scan(&stored); err != nil {
		t.Fatal(err)
	}
	if want := "$argon2id$v=19$m=19456,t=2,p=1$"; !strings.HasPrefix(stored, want) {
		t.Errorf("stored as %.32s, want %s", stored, want)
	}
}
