package e2e

import (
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
	// The server may empty its log into the database at any time, so the file from before stands in for one that the log never reached.
	before := testkit.Must(os.ReadFile(p.dir + "/signalbox.db"))
	p.start()
	p.prints("", "rooms", "say", "plaza", "acknowledged")
	p.kill(0)
	testkit.NoError(t, os.Remove(p.dir+"/signalbox.db-wal"), os.WriteFile(p.dir+"/signalbox.db", before, 0o600))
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
