//go:build linux

package e2e

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	"signalbox/commands/cli"
)

// TestDaemonsThatARebootHasStopped gives the server's machine another name than its host's.
func TestDaemonsThatARebootHasStopped(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t, soonOffline...)
	r.write("Mail/kept", "kept")
	r.write("Mail/deleted", "deleted")
	r.says("signalbox folders remove Photos --yes", "no longer backed up")
	r.says("signalbox folders add Mail --machine desk --separate-disks --to "+archive.ThisMachine()+":"+r.usb, "is being backed up")
	r.areSafe(1)
	r.stopDaemons(r.home)
	r.says("rm Mail/deleted")
	r.write("Mail/kept", "later work")

	name, restart := archive.Directory{Machine: "desk", Path: r.home + "/Mail"}.DaemonName(), "signalbox daemon join --folder "+r.home+"/Mail"
	r.awaits("signalbox daemons show "+name+" --json", `"state":"offline"`)
	for _, line := range []string{"signalbox folders list", "signalbox daemons show " + name, "signalbox status --json"} {
		if said := r.says(line); !strings.Contains(said, restart) {
			t.Errorf("%s lacks the remedy:\n%s", line, said)
		}
	}
	if said := r.says("signalbox folders recover desk: --separate-disks --yes --existing keep"); !strings.Contains(said, "stays as it is") {
		t.Errorf("a recovery has taken a stopped daemon for a dead disk:\n%s", said)
	}
	r.areSafe(1)
	r.has("Mail/kept", "later work")
	r.says("test ! -e Mail/deleted && echo gone", "gone")

	if !cli.Exists("/etc/machine-id") {
		t.Skip("this machine has no ID")
	}
	r.says("signalbox daemon leave Mail", "no longer served")
	r.awaits("signalbox folders list", "its daemon is not running, although desk is online")
	r.says(restart, "is connected")
	r.areSafe(1)
}
