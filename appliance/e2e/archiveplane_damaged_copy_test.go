package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

const (
	// mixedFolder has five texts among files that the ransomware of these tests spares.
	mixedFolder = `mkdir work; for i in 1 2 3 4 5; do seq $i 300 > work/f$i.txt; done; for i in $(seq 25); do seq $i 99 > work/k$i.dat; done`
	// encryptTexts overwrites them in place.
	encryptTexts = `for f in work/*.txt; do head -c 3000 /dev/urandom > $f; done`
)

// aMomentPasses returns a time with some seconds on each side of it in which nothing happens.
func (r *backupRig) aMomentPasses() shape.Timestamp {
	r.idle()
	r.passes(5 * time.Second)
	at := shape.At(r.clock.Now())
	r.passes(5 * time.Second)
	return at
}

// changesBoth runs a script at the source and then one in the copy of r.to, so that no listing sees half of the change.
func (r *backupRig) changesBoth(s *backupEnd, atSource, atCopy string) {
	s.Stop()
	r.to.Stop()
	s.shell(r.t, atSource+"; cd "+filepath.Join(r.to.path, "desk/docs")+"; "+atCopy)
	s.Start()
	r.to.Start()
	r.online(s.machine)
	r.online(r.to.machine)
}

func TestARestoreFromAnEncryptedCopyEndsNoHoldOfTheIntactOne(t *testing.T) {
	r, s, _ := withTwoDestinations(t, mixedFolder)
	r.awaitOrigins(anyOrigin, "work")
	before := r.aMomentPasses()
	r.changesBoth(s, encryptTexts, encryptTexts)
	r.are("at_risk: an unusual change", "at_risk: an unusual change")
	r.idle()
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: before, From: shape.UUID(r.to.ID.String())})
	r.are("at_risk: an unusual change", "at_risk: the copy was changed outside Signalbox")
}

func TestAnEncryptedCopyVouchesForNoLooseFile(t *testing.T) {
	const encrypt = `for f in *.txt; do head -c 3000 /dev/urandom > $f; done`
	start := func(t *testing.T) (*backupRig, *backupEnd) {
		r, s, _ := withTwoDestinations(t, `for i in 1 2 3 4; do seq $i 300 > f$i.txt; done`)
		r.awaitOrigins(anyOrigin, "f1.txt", "f2.txt", "f3.txt", "f4.txt")
		return r, s
	}
	t.Run("that is restored from it", func(t *testing.T) {
		r, s := start(t)
		before := r.aMomentPasses()
		r.changesBoth(s, encrypt, encrypt)
		r.are("at_risk: an unusual change", "at_risk: an unusual change")
		r.idle()
		r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: before, From: shape.UUID(r.to.ID.String())})
		r.idle()
		r.are("at_risk: an unusual change", "at_risk")
	})
	t.Run("that has the same bytes", func(t *testing.T) {
		r, s := start(t)
		want, before := originalRoot(t, s.path), r.aMomentPasses()
		r.changesBoth(s, encrypt, `cp "$OLDPWD"/*.txt .`)
		r.are("at_risk: an unusual change", "at_risk")
		r.idle()
		r.are("at_risk: an unusual change", "at_risk: the copy was changed outside Signalbox, as was the directory: 4 files")
		r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: before})
		sameEntries(t, s.path, want)
		r.are(verified, verified)
	})
}

func TestARestorePrefersTheCopyThatStillHasTheVersions(t *testing.T) {
	r, s, _ := withTwoDestinations(t, mixedFolder)
	r.awaitOrigins(anyOrigin, "work")
	want, before := originalRoot(t, s.path), r.aMomentPasses()
	// Two files are too few for a hold, so both copies take them. Only the disk has lost their earlier versions.
	const encryptTwo = `for i in 1 2; do head -c 3000 /dev/urandom > work/f$i.txt; done`
	r.changesBoth(s, encryptTwo, encryptTwo)
	r.Eventually("the refresh of the disk", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE ended_at IS NOT NULL`) == 4
	})
	r.are(verified, verified)
	r.idle()
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: before, Delete: true})
	sameEntries(t, s.path, want)
}

func TestTheOnlyCopyMustBeNamedOnceAFileWasOverwrittenOnBothSides(t *testing.T) {
	r, s := backedUp(t, mixedFolder)
	before := r.aMomentPasses()
	r.Do("POST", "/archive/policies/desk.docs/disable", fields{}, 200, nil)
	r.changesBoth(s, `echo one > work/f1.txt`, `echo two > work/f1.txt`)
	var refusal fields
	r.Do("POST", "/archive/restores", shape.NewRestore{Path: s.path, AsOf: before}, 409, &refusal)
	if text := fmt.Sprint(refusal); !strings.Contains(text, "work/f1.txt") || !strings.Contains(text, "name it with --from") {
		t.Errorf("the refusal is %s", text)
	}
}

func TestRepairedBitRotIsNotBlamedForALaterHold(t *testing.T) {
	r, s := backedUp(t, mixedFolder)
	alerts := r.catchAll()
	r.idle()
	copied := filepath.Join(r.to.path, "desk/docs/work/k1.dat")
	was, err := os.Stat(copied)
	must(t, err)
	must(t, os.WriteFile(copied, []byte(strings.Repeat("x", int(was.Size()))), 0o644))
	must(t, os.Chtimes(copied, time.Time{}, was.ModTime()))
	r.Do("POST", "/copies/scrub", fields{"daemon": r.to.ID.String()}, 202, nil)
	r.are(`at_risk: "work": `)
	const changes = `SELECT count(*) FROM meta WHERE key LIKE 'archive_changed:%'`
	r.Eventually("the comparison", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(changes) == 1
	})
	r.repairsTheCorruptCopy()
	r.are(verified)
	r.Eventually("the record of the repair", func() bool { return r.Count(changes+` AND CAST(value AS TEXT) ->> 'RepairedAt' > '1'`) == 1 })

	s.Stop()
	s.shell(t, encryptTexts)
	s.Start()
	r.are("at_risk: an unusual change")
	r.tells(alerts, "is on hold")
	for _, subject := range alerts.subjects("all") {
		if strings.Contains(subject, "outside Signalbox") {
			t.Errorf("an alert says %q", subject)
		}
	}
}

// repairsTheCorruptCopy follows the advice of the only backup.
func (r *backupRig) repairsTheCorruptCopy() {
	var key string
	r.Eventually("the command", func() bool {
		_, rest, found := strings.Cut(r.onlyFolder().Reason, "`signalbox copies repair ")
		key, _, _ = strings.Cut(rest, "`")
		return found
	})
	var found shape.Page[shape.Content]
	r.Do("GET", "/copies?text="+key, nil, 200, &found)
	r.await(r.startJob(r.mendPreview(found.Items[0])).ID, "completed")
}
