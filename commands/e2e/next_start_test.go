package e2e

import (
	"database/sql"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
)

func TestALostWriteAheadLogIsAnAlert(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	p := newProcess(t, buildBinary(t))
	p.start()
	p.prints("plaza", "rooms", "create", "plaza")
	p.stop()
	p.start()
	// A reader keeps the server from copying its log into the database, which it would do after two quiet seconds.
	db := testkit.Must(sql.Open("sqlite", "file:"+p.dir+"/signalbox.db?mode=ro"))
	defer db.Close()
	reader := testkit.Must(db.BeginTx(t.Context(), nil))
	testkit.NoError(t, reader.QueryRow("SELECT count(*) FROM rooms").Scan(new(int)))
	before := testkit.Must(os.Stat(p.dir + "/signalbox.db-wal")).Size()
	p.prints("", "rooms", "say", "plaza", "acknowledged")
	p.kill(0)
	testkit.NoError(t, reader.Rollback(), db.Close(), os.Truncate(p.dir+"/signalbox.db-wal", before)) // as it was before the message
	p.start()
	p.prints("write-ahead log was lost or damaged", "status")
	p.prints("recorded", "db", "review", "--yes")
	p.prints("All clear", "status")
}

func TestAStartWithoutItsFlagsKeepsTLSAndThePublicURL(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	p := newProcess(t, buildBinary(t))
	p.args = []string{"--server-tls=internal", "--server-public-url=https://localhost:7443"}
	p.start()
	p.stop()
	p.args = nil
	p.start()
	p.prints("localhost", "tls")
	p.prints("https://localhost:7443/", "console", "link")
	if log := string(testkit.Must(os.ReadFile(p.log.Name()))); strings.Count(log, "settings of an earlier start") != 1 {
		t.Error(log)
	}
}
