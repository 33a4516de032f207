package offsite

import (
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/ops/backup"
	"signalbox/transport/s3/s3test"
)

func TestQuota(t *testing.T) { quota(newFixture(t, s3test.Mock(t))) }

func quota(f *fixture) {
	const full = "has reached its quota"
	m := f.machine("e").start()
	recovers := func() { // Garage counts deletions in the background
		testkit.Eventually(f, "the upload fits", func() bool { return m.up.turn(f.Context()) == nil })
	}
	m.days(3)
	f.server.LimitObjects(len(f.names(""))) // not even a history fits
	for range 3 {
		m.scheduled()
		m.start()
		recovers()
		m.reports("")
	}
	f.keeps(7, 6, 2)

	f.server.LimitObjects(1)
	m.up.o.Keep = backup.Keep{}
	for range 3 {
		m.scheduled()
		m.turn(full)
		f.keeps(7, 2) // the newest, and the one that was tested
	}
	f.holds(f.list()[0], "day 7")

	f.server.LimitObjects(100)
	recovers()
	f.keeps(10, 2)
}

func TestAnUploadThatNeverFitsMakesWay(t *testing.T) {
	m := newFixture(t, s3test.Mock(t)).machine("e").start()
	m.days(1)
	m.server.LimitObjects(len(m.names("")) + 3)
	m.scheduled("a", "b", "c", "d")
	m.turn("raise the quota")
	m.days(1)
	m.keeps(4, 2)
}

func TestAFullBucketIsNotPrunedBesideAClone(t *testing.T) {
	m := newFixture(t, s3test.Mock(t)).machine("e").start()
	m.days(3)
	m.copied().start()
	m.server.LimitObjects(1)
	m.scheduled()
	m.turn("old backups were not removed")
	m.keeps(4, 3, 2)
}
