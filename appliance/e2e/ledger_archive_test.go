package e2e

import (
	"os"
	"testing"
	"time"

	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

// A backupLedger has real daemons that have backed up desk:/docs to nas:/backup.
//
// Their clocks also run by themselves, so its delays are less exact. A delay counts from the backup run that meets the event.
// One timer is not the default: as in every archiveRig, a daemon is offline after an hour, so that a jump does not disconnect it.
type backupLedger struct {
	*ledger
	backups *backupRig
	docs    *backupEnd
}

func onBackups(stage func(*backupLedger)) func(*testing.T) *ledger {
	return func(t *testing.T) *ledger {
		r, docs := backedUp(t, twoFolders)
		b := &backupLedger{ledgerOf(&conditionRig{Server: r.Server, t: t, advance: r.allClocksBy}, time.Minute), r, docs}
		stage(b)
		return b.ledger
	}
}

// runs records an event once the backups have met it, and lets three minutes pass.
func (b *backupLedger) runs(event string, states ...string) {
	b.backups.are(states...)
	b.note(event)
	b.wait(3 * time.Minute)
}

func (b *backupLedger) waitHours(n int) {
	b.saveKit() // or a reminder would come after an hour
	b.tolerance = time.Hour
	for range n {
		b.backups.hoursPass(1)
		b.listen(time.Hour)
		b.pass(ledgerStep)
	}
	b.wait(2 * time.Minute)
}

func (b *backupLedger) ransomwareFollowsAHold() {
	b.docs.shell(b.t, `mkdir old; for i in $(seq 40); do echo old $i > old/$i; done`)
	b.backups.are(verified)
	b.docs.shell(b.t, `rm -r old`)
	b.runs("a large folder is deleted", isPinned)
	b.docs.shell(b.t, ransomware)
	b.runs("ransomware encrypts the rest", isPinned)
	b.backups.approve("desk.docs")
	b.runs("the changes are approved", verified)
}

// unmount leaves an empty mount point.
func (b *backupLedger) unmount(s *backupEnd) (mount func()) {
	must(b.t, os.Rename(s.path, s.path+".away"))
	must(b.t, os.Mkdir(s.path, 0o755))
	return func() {
		must(b.t, os.Remove(s.path))
		must(b.t, os.Rename(s.path+".away", s.path))
	}
}

func (b *backupLedger) sourceDiskIsReplaced() {
	b.unmount(b.docs)
	b.runs("an empty disk takes the source's place", "at_risk")
	b.docs.Stop()
	_, err := daemonhost.Accept(b.docs.Config, b.docs.dir.RootID(), true)
	must(b.t, err)
	b.docs.Start()
	b.runs("it is accepted", "at_risk")
}

func (b *backupLedger) targetIsFull() {
	b.backups.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 1 << 50 })
	b.docs.shell(b.t, `head -c 5M /dev/urandom > video`)
	b.runs("a new file does not fit", "at_risk: the destination has no space")
	b.backups.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 1 << 20 })
	b.runs("there is space again", verified)
}

func (b *backupLedger) targetIsUnmounted() {
	mount := b.unmount(b.backups.to)
	b.runs("the destination is unmounted", "at_risk")
	mount()
	b.runs("it is mounted", verified)
}

func (b *backupLedger) secondRootIsMissing() {
	pics := b.backups.folder("desk", "/pics")
	pics.fill("a picture")
	pics.Start()
	b.backups.add(pics, true)
	b.backups.are(verified, verified)
	mountDocs := b.unmount(b.docs)
	b.runs("one source is unmounted", "at_risk", verified)
	mountPics := b.unmount(pics)
	b.runs("a second one too", "at_risk", "at_risk")
	mountDocs()
	mountPics()
	b.runs("both are mounted", verified, verified)
}

func copyRots(t *testing.T) *ledger {
	t.Parallel()
	a := newArchiveRig(t)
	a.start()
	l := ledgerOf(&conditionRig{Server: a.Server, t: t, advance: a.allClocksBy}, time.Minute)
	_, c := a.copied(a.putFolder("films"))
	a.rot(a.vault, "films/a")
	c = a.foundRotten(c, "films/a")
	l.note("a scrub finds a flipped bit")
	l.wait(3 * time.Minute)
	a.await(a.startJob(a.mendPreview(c)).ID, "completed")
	l.note("the copy is repaired")
	l.wait(3 * time.Minute)
	return l
}

func (b *backupLedger) sourceIsOffFor(hours int) {
	b.docs.Stop()
	b.note("the desktop is turned off")
	b.waitHours(hours)
	b.docs.Start()
	b.runs("it is turned on", verified)
}

func (b *backupLedger) sourceIsAwayForDays() { b.sourceIsOffFor(80) }
func (b *backupLedger) desktopIsOffAtNight() { b.sourceIsOffFor(10) }

func (b *backupLedger) diskIsInItsDrawer() {
	b.backups.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.MaxAwaySeconds = 30 * 86400 })
	b.backups.are(verified)
	mount := b.unmount(b.backups.to)
	b.runs("a disk that may be away for 30 days is unplugged", verified+"; the destination is away")
	b.waitHours(26)
	mount()
	b.runs("it is plugged in a day later", verified)
}

func (b *backupLedger) fileIsShortened() {
	b.docs.shell(b.t, `echo short > taxes/1.txt`)
	b.runs("a file is shortened", verified)
}

func (b *backupLedger) foldersAreRenamed() {
	b.docs.shell(b.t, `mv letters mail; mv taxes money`)
	b.runs("all folders are renamed", verified)
}

func (b *backupLedger) filesAreRestored() {
	before := b.backups.now()
	b.docs.shell(b.t, `rm taxes/1.txt taxes/2.txt`)
	b.runs("two files are deleted", verified)
	b.backups.restoreDirectory(shape.NewRestore{Path: b.docs.path, AsOf: before})
	b.docs.shell(b.t, `test -s taxes/1.txt`)
	b.runs("they are restored", verified)
}
