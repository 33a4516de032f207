package e2e

import (
	"testing"
	"time"

	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
)

func TestARenamedFileIsNotTakenForAnotherOfItsSizeAndTime(t *testing.T) {
	r, s := backedUp(t, twoFolders+`; for f in a b c d e f; do echo $f > $f.txt; done; touch -d '2026-06-01 12:00:00.123456' *.txt`)
	alerts := r.catchAll()
	s.shell(t, `rm a.txt`)
	r.Eventually("the deletion to be noticed", func() bool {
		r.passes(5 * time.Second)
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_policy_content WHERE dropped`) == 1
	})
	r.are(verified)
	for _, f := range []string{"b", "c", "d"} {
		r.follows(s, `mv `+f+`.txt `+f+`2.txt`)
		s.shell(t, `cmp `+f+`2.txt `+r.to.path+`/desk/docs/`+f+`2.txt`)
	}
	s.shell(t, `grep -qx a `+r.to.path+`/desk/docs/a.txt`)
	r.isQuietAbout(alerts, "corrupt")
}

func TestALostCopyOfAnOldNameIsNotTakenForALostFile(t *testing.T) {
	r, s := backedUp(t, twoFolders+`; echo a > a.txt; echo bb > b.txt; echo ccc > c.txt`)
	alerts := r.catchAll()
	r.unplug()
	r.are("at_risk: the destination's disk is not mounted")
	s.shell(t, `mv a.txt renamed.txt; mv b.txt letters/; rm c.txt`)
	r.isQuietAbout(alerts, "lost")
	r.are("at_risk: the destination's disk is not mounted")
	_, err := daemonhost.Accept(r.to.Config, daemonconfig.DestinationID, true)
	must(t, err)
	r.are(`lost: the backup no longer has "c.txt", which had been renamed, moved or deleted in the directory`)
	if next := r.onlyFolder().Next; next == nil || *next != "signalbox policies forget desk.docs" {
		t.Errorf("the next step is %v", next)
	}
	r.Do("POST", "/archive/policies/desk.docs/forget", fields{}, 200, nil)
	r.are(verified)
	r.mirrors(s, "desk/docs")
}

func TestTheOldCopyOfAMovedFileMayBeDeleted(t *testing.T) {
	r, s := backedUp(t, twoFolders+`; echo a > a.txt; echo bb > b.txt`)
	alerts := r.catchAll()
	r.follows(s, `mv a.txt letters/; cp b.txt taxes/other.txt; rm b.txt`)
	r.to.shell(t, `cd `+r.to.path+`/desk/docs; rm a.txt b.txt`)
	r.Eventually("the check of the destination's disk", func() bool {
		if f := r.onlyFolder(); f.State == "lost" {
			t.Fatal(f.Reason)
		}
		return r.Count(`SELECT count(*) FROM archive_absences`) == 0
	})
	r.are(verified)
	r.isQuietAbout(alerts, "lost")
	r.mirrors(s, "desk/docs")
}

func TestAFileIsLostUntilItsBytesAreFound(t *testing.T) {
	r, s := backedUp(t, twoFolders+`; echo a > a.txt`)
	alerts := r.catchAll()
	r.follows(s, `echo b > letters/a.txt; touch -r a.txt letters/a.txt; rm a.txt`)
	r.to.shell(t, `rm `+r.to.path+`/desk/docs/a.txt`)
	r.are(`lost: the backup no longer has "a.txt"`)
	r.tells(alerts, "a.txt")
	r.are(`lost: the backup no longer has "a.txt"`)

	r.follows(s, `echo a > taxes/found.txt`)
	r.mirrors(s, "desk/docs")
}

func TestAMovedFolderIsLostOnlyIfItsBytesAre(t *testing.T) {
	r, s := backedUp(t, twoFolders+`; mkdir bills x y z; echo 1 > bills/1; echo 2 > bills/2; echo x > x/x; echo y > y/y; echo z > z/z`)
	r.follows(s, `mv taxes letters/2020; mkdir letters/bills; echo 1 > letters/bills/1; echo 3 > letters/bills/2; rm -r bills`)
	r.are(verified + `; only the backup has "bills" and 1 more`)
	r.to.shell(t, `cd `+r.to.path+`/desk/docs; rm -r taxes bills`)
	r.are(`lost: the backup no longer has "bills", which had been`)

	r.follows(s, `echo 2 > letters/bills/2`)
	r.mirrors(s, "desk/docs")
}
