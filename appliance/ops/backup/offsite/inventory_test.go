package offsite

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/s3/s3test"
)

func emptied(f *fixture) {
	m := f.machine("e").start()
	m.days(2, "file")
	f.server.Empty(f.store.folder)
	m.checks("has lost this server's claim")
	if len(m.own.hint) == 0 {
		f.Error("the uploader sleeps on")
	}
	s := m.up.Refresh(f.Context())
	if len(s.Backups) > 0 || !s.Last.IsZero() || !s.Tested.IsZero() {
		f.Errorf("an empty bucket has %+v", s)
	}
	m.start().turn("has lost 2 backups and this server's claim")
	f.holds(f.list()[0], "day 3", "file")
	if m.up.Status().Tested.IsZero() {
		f.Error("the new upload was not tested")
	}
	testkit.Must(m.up.Verify(f.Context()))
	m.turn("")

	f.allow(http.MethodGet, 0)
	if m.up.Refresh(f.Context()).Trouble == "" {
		f.Error("a remembered list passes for a fresh one")
	}
	m.reports("")
}

func lostObjects(f *fixture) {
	m := f.machine("e").start()
	m.days(1, "file")
	for _, dir := range []string{dirManifests, dirDatabases, dirAttachments} {
		f.server.Empty(f.store.folder + dir)
		m.turn("has lost 1 backup,")
		f.holds(f.list()[0], "day 2", "file")
		testkit.Must(m.up.Verify(f.Context()))
		m.turn("")
	}

	m.days(2)
	f.server.Empty(dirDatabases + f.list()[0].ID)
	m.scheduled()
	m.turn("has lost 1 backup,")
	f.holds(f.list()[2], "day 3") // the incomplete one of day 4 has not displaced it
}

func deletionsThatAreNoLoss(f *fixture) {
	m := f.machine("e").start()
	m.up.Add(m.local(monday, "manual"))
	m.days(3)
	f.server.Remove(f.names(dirManifests)[0])
	m.turn("")

	next := f.machine("recovered")
	next.clock.Advance(4 * 24 * time.Hour)
	testkit.Must(f.store.Claim(f.Context(), next.dataDir, next.clock.Now()))
	next.start().days(2)
	m.takesOver()
	m.turn("")

	m.store = f.open(func(c *config.Offsite) { c.Prefix = "moved" })
	m.start().turn("")
}

func TestRequestsOfADay(t *testing.T) {
	m := newFixture(t, s3test.Mock(t)).machine("e").start()
	m.days(3)
	var lists, others atomic.Int32
	m.server.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("list-type") {
			lists.Add(1)
		} else {
			others.Add(1)
		}
		return false
	})
	costs := func(what string, maxLists, maxOthers int32) {
		l, o := lists.Swap(0), others.Swap(0)
		t.Logf("%s: %d LIST and %d other requests", what, l, o)
		if l > maxLists || o > maxOthers {
			t.Fail()
		}
	}
	m.days(1)
	m.turn("")
	costs("a backup", 25, 50)
	m.checks("")
	costs("the check of each minute", 1, 1)
	m.turn("")
	costs("the check of each hour", 1, 0)
}
