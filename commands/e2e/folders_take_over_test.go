//go:build linux

package e2e

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

// TestThePrintedCommandResumesASecondDestination loses the directory and the daemons' files, and keeps the server.
func TestThePrintedCommandResumesASecondDestination(t *testing.T) {
	needs.WholeSuite(t)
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

// TestARefusedTakeOverChangesNothing has the server on a third machine, so that it can miss each end.
func TestARefusedTakeOverChangesNothing(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	m := machines{t, server}
	share, docs := onAnotherDevice(t, server.dir), appliancetest.ShortDir(t)+"/docs"
	desk, nas := m.add(), m.add()
	local := " --data-dir " + server.dir
	add := "signalbox folders add " + docs + " --machine desk --separate-disks --address " + server.baseURL() + local + " --to nas:" + share
	testkit.NoError(t, os.Mkdir(docs, 0o755))
	m.follow(m.on(desk, add), func(join string) { m.run(nas, join, "is connected") })

	ids := regexp.MustCompile(`"id":"[^"]*"`)
	setup := func() []string {
		return ids.FindAllString(m.run(desk, "signalbox routes list --json"+local, "")+m.run(desk, "signalbox daemons list --json"+local, ""), -1)
	}
	before := setup()
	refused := func(home, line, why string) {
		t.Helper()
		m.run(home, line, why)
		if after := setup(); !slices.Equal(after, before) {
			t.Fatalf("%s: the routes and daemons were %s, and are %s", line, before, after)
		}
	}
	await := func(text string, n int) {
		t.Helper()
		testkit.Eventually(t, text, func() bool { return strings.Count(m.run(desk, "signalbox daemons list --json"+local, ""), text) == n })
	}

	// The directory is on a new disk, and the destination is mistyped.
	testkit.NoError(t, os.RemoveAll(docs+"/.archive-control"))
	refused(desk, add+"/desk --take-over", "which holds backups")
	if cli.Exists(docs + "/.archive-control/owner") {
		t.Error("the new disk was accepted")
	}

	m.stopDaemons(nas)
	await(`"attached":false`, 1)
	refused(desk, add+" --take-over --yes", "online")

	// The desktop is reinstalled while the NAS is off.
	m.stopDaemons(desk)
	await(`"state":"offline"`, 2)
	refused(m.add(), add+" --take-over", "Confirm with --yes")
}
