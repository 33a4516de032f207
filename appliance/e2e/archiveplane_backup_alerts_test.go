package e2e

import (
	"fmt"
	"os"
	"testing"
	"time"

	"signalbox/appliance/archive/files/beneath"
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
