package offsite

import (
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/ops/backup"
	"signalbox/transport/s3/s3test"
)

func TestTheRestoredBackupIsNotPruned(t *testing.T) {
	f := newFixture(t, s3test.Mock(t))
	m := f.machine("first").start()
	m.days(2)
	restored := m.clock.Now()
	m.days(1)
	testkit.NoError(t, NoteRestore(m.dataDir, backup.Restore{At: m.clock.Now(), To: restored, Until: m.clock.Now()}))
	m.epoch = "restored"
	m.start().days(3)
	f.keeps(7, 6, 4, 3, 2)
}
