package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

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
	r.unplug()
	f := r.onlyFolder()
	advice := strings.Join(f.Advice, "\n")
	if f.State != "at_risk" || f.Next != nil || !strings.Contains(advice, "--max-away 30d") || !strings.Contains(advice, "daemon accept /backup --empty") {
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

func TestADiskCatchesUpOnModesThatChangedWhileItWasAway(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `mkdir code taxes; echo a > code/a; echo b > taxes/b; echo c > loose; chmod -R a+rX .`)
	s.Start()
	r.add(s, true)
	r.askOnce(s, new(int64(30*24*3600)), 200)
	r.are(verified)
	r.unplug()
	r.are(verified + "; the destination is away")
	s.shell(t, `chmod 600 taxes/b loose; chmod 700 code`)
	r.are("waiting")
	must(t, os.Remove(r.to.path))
	must(t, os.Rename(r.to.path+".drawer", r.to.path))
	r.are(verified)
	r.mirrors(s, "desk/docs")
}

func TestADestinationThatMayBeAwayIsNoRisk(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(r *backupRig){
		"offline": func(r *backupRig) { r.goesOffline(r.to.machine) },
		"unplugged": func(r *backupRig) {
			r.to.Stop()
			must(r.t, os.Rename(r.to.path, r.to.path+".drawer"))
			must(r.t, os.Mkdir(r.to.path, 0o755))
			r.to.Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBackupRig(t)
			s := r.folder("desk", "/docs")
			s.fill("the first version")
			s.Start()
			r.add(s, true)
			r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.MaxAwaySeconds = 600 })
			r.Do("POST", "/archive/policies/desk.docs/enable", `{"revision":2}`, 200, nil)
			r.are(verified)
			alerts := r.catchAll()
			leave(r)
			r.are(verified + "; the destination is away")
			s.Put("content", "new/a", []byte("written meanwhile"))
			r.are(`waiting: the destination is away, and lacks the latest changes; connect it within`)
			r.passes(time.Minute)
			alerts.got("all")

			r.allClocksBy(10 * time.Minute)
			r.are("at_risk: the destination")
			r.tells(alerts, "has been away for")
		})
	}
}
