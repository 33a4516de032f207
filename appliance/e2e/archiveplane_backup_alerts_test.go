package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
	"signalbox/transport/archiveclient"
)

// twoDirectories backs up two directories of one machine to one destination.
func twoDirectories(t *testing.T) (r *backupRig, both []*backupEnd) {
	r = newBackupRig(t)
	both = []*backupEnd{r.folder("desk", "/docs"), r.folder("desk", "/pics")}
	for _, s := range both {
		s.fill("the first version")
		s.Start()
		r.add(s, true)
	}
	r.are(verified, verified)
	return r, both
}

func (s *backupEnd) fill(text string) {
	for i := range 5 {
		s.Put("content", fmt.Sprint("2025/", i), fmt.Append(nil, text, s.dir, i))
	}
}

func TestARootWithoutItsMarkIsNotCalledUnmounted(t *testing.T) {
	r, both := twoDirectories(t)
	must(t, os.RemoveAll(both[0].Path("content", beneath.ControlDir)))
	r.awaitMissingRoot()
	alerts := r.catchAll()
	const want = "desk:/docs has lost its mark: a program such as ransomware has changed it"
	r.tells(alerts, want)
	alerts.got("all", want)
}

func TestASourceThatStopsOnARunningMachineIsReported(t *testing.T) {
	r, both := twoDirectories(t)
	alerts := r.catchAll()
	both[1].Stop()
	r.goesOffline(both[0].machine)
	r.passes(15 * time.Second)
	both[1].Start()
	r.online(both[1].machine)
	r.passes(time.Minute)
	alerts.got("all")

	r.tells(alerts, "desk:/docs is not backed up: its daemon has stopped, although desk is running")
	both[0].Start()
	r.tells(alerts, "Resolved: archive daemon desk:/docs is online again")
}

func TestASourceThatHasFailedIsNotTakenForASleepingOne(t *testing.T) {
	r, s := backedUp(t, `echo first > cv.txt`)
	alerts := r.catchAll()
	other := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(other, []byte(strings.Repeat("t", 40)), 0o600))
	if s.reportFailure(t, other) == nil {
		t.Error("a stranger's report is taken")
	}
	r.goesOffline(s.machine)
	r.passes(10 * time.Minute)
	alerts.got("all")

	must(t, s.reportFailure(t, s.Config.TokenFile))
	r.tells(alerts, "desk:/docs: its daemon has failed")
	s.Start()
	r.tells(alerts, "Resolved: archive daemon desk:/docs is online again")
	if n := r.Count(`SELECT count(*) FROM archive_alerts WHERE kind = 'daemon_failed' AND cleared_at IS NULL`); n != 0 {
		t.Error("the failure is still open")
	}
}

func TestADestinationThatHasFailedIsNotTakenForADiskInItsDrawer(t *testing.T) {
	r, _ := backedUp(t, `echo first > cv.txt`)
	r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.MaxAwaySeconds = 30 * 86400 })
	alerts := r.catchAll()
	r.goesOffline(r.to.machine)
	r.passes(10 * time.Minute)
	alerts.got("all")

	must(t, r.to.reportFailure(t, r.to.Config.TokenFile))
	r.tells(alerts, "nas:/backup: its daemon has failed")
	r.are("at_risk: at the destination, its daemon has failed")
	r.to.Start()
	r.tells(alerts, "Resolved: archive daemon nas:/backup is online again")
	r.are(verified)
}

// reportFailure does what the daemon's process does when it cannot go on.
func (s *backupEnd) reportFailure(t *testing.T, tokenFile string) error {
	dialer := testkit.Must(archiveclient.New(archiveclient.Options{URL: s.Config.Control, TokenFile: tokenFile, ClientID: s.Config.ClientID}))
	testkit.Must(dialer.Dial(t.Context())).Close(1000, "")
	return dialer.ReportFailure(t.Context())
}
