package console_test

import (
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestAnOlderDaemonIsToBeUpgraded(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	r.nas.Stop()
	r.s.Stop()
	r.s.Write("UPDATE daemons SET minor = minor - 1, online = 0 WHERE name = 'nas'")
	r.s.Restart()
	for _, path := range []string{"/daemons", "/daemons/" + r.nas.ID.String()} {
		r.get(path).shows("older than the server and gets no jobs: upgrade it")
	}
}

func TestTheOverviewCountsNoDaemonThatIsUnheardSinceARestart(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	r.nas.Stop()
	r.s.Stop()
	r.s.Restart()
	r.get("/").lacks("2 online", "Nothing needs attention").shows("Waiting to hear from archive daemons")
}
