package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

// askOnce is one request of a setup.
func (r *backupRig) askOnce(s *backupEnd, maxAwaySeconds *int64, status int) (setup shape.FolderSetup) {
	r.t.Helper()
	body := shape.NewFolder{From: shape.Directory(s.dir), To: shape.Directory(r.to.dir), MaxAwaySeconds: maxAwaySeconds}
	r.Do("POST", "/archive/folders", body, status, &setup)
	return setup
}

// unplug leaves an empty mount point, and the mount table as it is.
func (r *backupRig) unplug() {
	must(r.t, os.Rename(r.to.path, r.to.path+".drawer"))
	must(r.t, os.Mkdir(r.to.path, 0o755))
}

func TestOneCheckNoticesADiskThatHasGoneOrIsBack(t *testing.T) {
	r, _ := twoDirectories(t)
	r.idle()
	r.unplug()
	f := r.onlyFolder()
	advice := strings.Join(f.Advice, "\n")
	if f.State != "at_risk" || f.Next != nil || !strings.Contains(advice, "--max-away 30d") || !strings.Contains(advice, "daemon accept destination --empty") {
		t.Fatalf("without the disk: %+v", f)
	}
	must(t, os.Remove(r.to.path))
	must(t, os.Rename(r.to.path+".drawer", r.to.path))
	if f := r.onlyFolder(); f.State == "at_risk" || len(f.Advice) > 0 {
		t.Fatalf("with the disk: %+v", f)
	}
	r.are(verified, verified)
}

func TestASetupRightAfterANewDiskWasAcceptedSucceeds(t *testing.T) {
	r, both := twoDirectories(t)
	r.idle()
	r.unplug()
	r.askOnce(both[0], nil, 409)
	_, err := daemonhost.Accept(r.to.Config, daemonconfig.DestinationID, true)
	must(t, err)
	if stage := r.add(both[0], true); stage != shape.SetupDone {
		t.Fatal(stage)
	}
	r.are(verified, verified)
	r.mirrors(both[0], "desk/docs")
	r.mirrors(both[1], "desk/pics")
}

func TestAllBackupsToADestinationShareItsMaxAway(t *testing.T) {
	r, both := twoDirectories(t)
	allow := func(want int64, names ...string) {
		t.Helper()
		for _, name := range names {
			var p shape.ArchivePolicy
			if r.Do("GET", "/archive/policies/"+name, nil, 200, &p); p.Rule.MaxAwaySeconds != want || !p.Enabled {
				t.Fatalf("want %d seconds: %+v", want, p)
			}
		}
	}
	r.askOnce(both[0], new(int64(3600)), 200)
	third := r.folder("desk", "/mail")
	third.fill("a letter")
	third.Start()
	r.add(third, true)
	r.add(both[0], true)
	allow(3600, "desk.docs", "desk.pics", "desk.mail")
	r.are(verified, verified, verified)
	r.idle()

	r.unplug()
	away := verified + "; the destination is away"
	r.are(away, away, away)
	if setup := r.askOnce(both[1], new(int64(0)), 200); setup.Stage != shape.SetupDone {
		t.Fatalf("without the disk: %+v", setup)
	}
	allow(0, "desk.docs", "desk.pics", "desk.mail")
	r.are("at_risk", "at_risk", "at_risk")
	r.askOnce(both[0], new(int64(5)), 422)
}

func TestAFileThatBecomesAFolderIsAnEdit(t *testing.T) {
	r, s, nas := withTwoDestinations(t, `mkdir other; echo other > other/a; seq 100 > notes`)
	s.shell(t, `rm notes; mkdir notes; echo first > notes/1`)
	r.awaitFile(nas.path + "/desk/docs/notes/1")
	r.awaitFile(r.to.path + "/desk/docs/notes/1")
	r.are(verified, verified)
	var list fields
	if r.Do("GET", "/archive/versions?path="+s.path+"/notes", nil, 200, &list); !strings.Contains(fmt.Sprint(list), "292") {
		t.Errorf("the file of 292 bytes is no version: %v", list)
	}
}

func TestManyFilesThatBecomeFoldersAreHeld(t *testing.T) {
	r, s, nas := withTwoDestinations(t, `for i in 1 2 3 4 5 6; do seq $i 300 > f$i; done`)
	s.Stop()
	s.shell(t, `for f in f*; do rm $f; mkdir $f; head -c 2000 /dev/urandom > $f/locked; done`)
	s.Start()
	r.awaitShortfalls("held", 12)
	for _, to := range []*backupEnd{nas, r.to} {
		to.shell(t, `for i in 1 2 3 4 5 6; do test -f desk/docs/f$i; done`)
	}
	var list []shape.Folder
	if r.Do("GET", "/archive/folders", nil, 200, &list); list[0].Restore == nil || list[1].Restore == nil || *list[0].Restore != *list[1].Restore {
		t.Errorf("the destinations name different restores: %+v", list)
	}
}

func TestADiskCatchesUpOnModesThatChangedWhileItWasAway(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `mkdir code taxes; echo a > code/a; echo b > taxes/b; echo c > loose; chmod -R a+rX .`)
	s.Start()
	r.add(s, true)
	r.askOnce(s, new(int64(30*24*3600)), 200)
	r.are(verified)
	r.idle()
	r.unplug()
	r.are(verified + "; the destination is away")
	s.shell(t, `chmod 600 taxes/b loose; chmod 700 code`)
	r.are("waiting")
	must(t, os.Remove(r.to.path))
	must(t, os.Rename(r.to.path+".drawer", r.to.path))
	r.are(verified)
	r.mirrors(s, "desk/docs")
}
