package e2e

import (
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestAHoldWhoseCopyIsGoneEndsWhenTheOriginalIsBack(t *testing.T) {
	t.Parallel()
	const (
		texts   = `for i in 1 2 3 4; do seq $i 300 > f$i.txt; done`
		encrypt = `for f in $(find . -name 'f?.txt'); do head -c 3000 /dev/urandom > $f; done`
		held    = "at_risk: an unusual change"
	)
	// attack has the disk lose its copies only after the holds have begun.
	attack := func(t *testing.T, fill string, names ...string) (r *backupRig, s, nas *backupEnd, before shape.Timestamp) {
		r, s, nas = withTwoDestinations(t, fill)
		r.awaitOrigins(anyOrigin, names...)
		before = r.aMomentPasses()
		s.Stop()
		s.shell(t, encrypt)
		s.Start()
		r.Eventually("the holds", func() bool { // the list shows those of a root before they are stored
			r.Do("POST", "/archive/folders/check", nil, 200, nil)
			return r.Count(`SELECT (SELECT count(*) FROM archive_held_changes) + (SELECT count(*) FROM archive_held_refreshes)`) == 2*len(names)
		})
		r.idle()
		r.to.shell(t, `cd desk/docs; rm -r `+strings.Join(names, " "))
		r.Eventually("the loss of the copies", func() bool {
			r.Do("POST", "/archive/folders/check", nil, 200, nil)
			return r.Count(`SELECT count(*) FROM daemon_resources r JOIN daemons d USING (daemon_no) WHERE d.name = ? AND r.absent = 0`, r.to.Name) == 0
		})
		return r, s, nas, before
	}
	// copiesAgain skips the pause after a copy has vanished. A retry ends no hold.
	copiesAgain := func(r *backupRig) {
		r.Eventually("the new copies", func() bool {
			var list []shape.Folder
			r.Do("POST", "/archive/policies/desk.docs-2/retry", fields{}, 200, nil)
			r.Do("POST", "/archive/folders/check", nil, 200, &list)
			return list[0].State == "safe" && list[1].State == "safe"
		})
	}
	loose := []string{"f1.txt", "f2.txt", "f3.txt", "f4.txt"}

	t.Run("of loose files that are restored", func(t *testing.T) {
		r, s, _, before := attack(t, texts, loose...)
		r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: before})
		copiesAgain(r)
		r.mirrors(s, "desk/docs")
	})
	t.Run("of loose files that are put back by hand", func(t *testing.T) {
		r, s, _, _ := attack(t, texts, loose...)
		s.shell(t, texts)
		copiesAgain(r)
		r.mirrors(s, "desk/docs")
	})
	t.Run("of a folder", func(t *testing.T) {
		r, s, _, before := attack(t, `mkdir work; cd work; `+texts, "work")
		r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: before})
		copiesAgain(r)
		r.mirrors(s, "desk/docs")
	})
	t.Run("but not after a restore from an encrypted copy", func(t *testing.T) {
		r, s, nas, before := attack(t, texts, loose...)
		nas.Stop()
		nas.shell(t, `cd desk/docs; `+encrypt)
		nas.Start()
		r.online(nas.machine)
		r.are(held, held)
		r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: before, From: shape.UUID(nas.ID.String())})
		r.idle()
		r.are("at_risk: the copy was changed outside Signalbox", held)
	})
}

func TestAFirstCopyOfWhatAnotherBackupHoldsIsNotSafe(t *testing.T) {
	t.Parallel()
	const (
		held    = "at_risk: an unusual change"
		encrypt = `for f in $(find . -name 'f?.txt'); do head -c 3000 /dev/urandom > $f; done`
	)
	for name, attack := range map[string]string{"in place": encryptInPlace, "and renamed": encryptRenamed} {
		t.Run("too few for a hold of the emptied disk, encrypted "+name, func(t *testing.T) {
			r, s, _ := withTwoDestinations(t, `mkdir work; seq 301 > work/f1.txt; seq 302 > work/f2.txt`)
			r.isEmptiedBefore(s, attack)
			r.are(held, "at_risk: its copy of ")
			r.approveAll("desk.docs")
			r.are(verified, verified)
		})
	}
	for name, enter := range map[string]string{"loose files": ``, "a folder": `mkdir work; cd work; `} {
		fill := enter + `for i in 1 2 3 4; do seq $i 300 > f$i.txt; done`
		t.Run(name+" on a disk that was emptied", func(t *testing.T) {
			r, s, _ := withTwoDestinations(t, fill)
			r.isEmptiedBefore(s, encrypt)
			r.are(held, held)
			r.newestBackup("desk.docs-2")
			r.approveAll("desk.docs")
			r.are(verified, held)
			r.approveAll("desk.docs-2")
			r.are(verified, verified)
		})
		t.Run(name+" that a user has approved for one backup", func(t *testing.T) {
			r, s, _ := withTwoDestinations(t, fill)
			r.aMomentPasses()
			s.Stop()
			s.shell(t, encrypt)
			s.Start()
			r.are(held, held)
			r.approveAll("desk.docs-2")
			r.are(held, verified)
		})
	}
}
