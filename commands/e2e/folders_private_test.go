//go:build linux

package e2e

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
)

func TestTheServersSecretsStayOutOfABackup(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	inner := newProcess(t, r.server.binary)
	inner.start()
	r.says("signalbox backups create --data-dir " + inner.dir)
	inner.stop()
	r.says("mv " + inner.dir + " 'Photos/any name'")
	r.write("Photos/signalbox-data/secret.key", "a file of the user")
	r.awaits("signalbox folders list --rescan", `copied and verified; "any name" has Signalbox's secrets`)
	copied := r.usb + "/" + archive.ThisMachine() + "/Photos"
	r.says("cd "+copied+"; echo has $(ls -A 'any name') only; ls 'any name/backups'; cat signalbox-data/*", "has backups only", ".db", "a file of the user")
	if found := r.says("cd 'Photos/any name'; cat secret.key admin.key daemon.token | grep -rlFf - " + r.usb); found != "" {
		t.Errorf("the secrets are in %s", found)
	}
	r.says("signalbox versions restore ~/Photos --delete --yes --watch; ls 'Photos/any name'", "secret.key", "signalbox.db")

	// Neither the directory itself nor its backups are passed over in silence.
	r.says("signalbox folders remove Photos --yes; signalbox folders add 'Photos/any name/backups' --separate-disks --to "+r.usb, "is being backed up")
	r.areSafe(1)
	r.says("signalbox snapshots ls ~/'Photos/any name/backups'", ".db")
	r.says("signalbox folders remove 'Photos/any name/backups' --yes; signalbox folders add 'Photos/any name' --separate-disks --to "+r.usb, "is being backed up")
	testkit.Eventually(t, "the risk", func() bool {
		list := r.says("signalbox folders list --rescan")
		return strings.Contains(list, "at risk") && strings.Contains(list, "the directory has Signalbox's secrets")
	})
}
