//go:build linux

package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
)

// TestThePrintedCommandResumesASecondDestination loses the directory and the daemons' files, and keeps the server.
func TestThePrintedCommandResumesASecondDestination(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	m := machines{t, server}
	first, second, docs := onAnotherDevice(t, server.dir), onAnotherDevice(t, server.dir), appliancetest.ShortDir(t)+"/docs"
	local := " --data-dir " + server.dir
	add := "signalbox folders add " + docs + " --separate-disks" + local + " --to "
	testkit.NoError(t, os.Mkdir(docs, 0o755))
	home := m.add()
	m.run(home, add+first, "is being backed up")
	m.run(home, add+second, "is being backed up")

	m.stopDaemons(home)
	testkit.NoError(t, os.RemoveAll(docs))
	testkit.NoError(t, os.Mkdir(docs, 0o755))
	home = m.add()
	testkit.Eventually(t, "the daemons to be offline", func() bool {
		return strings.Count(m.run(home, "signalbox daemons list"+local, ""), "offline") == 3
	})
	m.run(home, add+first+" --take-over", "is being backed up")
	list := m.run(home, "signalbox folders list"+local, "no longer connected")
	printed := regexp.MustCompile("signalbox folders add [^`\n]*").FindString(list)
	m.run(home, printed+" --separate-disks"+local, "is being backed up")
}
