package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

// isQuietAbout fails if the status, or a message of the next minutes, has a text.
func (r *backupRig) isQuietAbout(alerts alertRig, text string) {
	r.t.Helper()
	r.passes(3 * time.Minute)
	var status fields
	r.Do("GET", "/status", nil, 200, &status)
	if all := fmt.Sprint(status["attention"], alerts.hooks["all"].incidentMessages()); strings.Contains(all, text) {
		r.t.Errorf("%q is in %s", text, all)
	}
}

var bothBackups = []string{"desk.docs", "desk.docs-2"}

// takeNoMore leaves neither of two destinations any space.
func (r *backupRig) takeNoMore() {
	for _, name := range bothBackups {
		r.changePolicy(name, func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 1 << 50 })
		r.Do("POST", "/archive/policies/"+name+"/enable", `{"revision":2}`, 200, nil)
	}
}

// addUncopied makes a folder that gets no copy.
func (r *backupRig) addUncopied(s *backupEnd, folder string) {
	r.takeNoMore()
	s.Put("content", folder+"/1", []byte("one"))
	s.Put("content", folder+"/2", []byte("two"))
	r.are("at_risk: the destination has no space", "at_risk: the destination has no space")
}

func TestWhatARestoreRemovesIsNotLost(t *testing.T) {
	r, s, nas := withTwoDestinations(t, `mkdir letters Empty; for i in 1 2 3 4 5 6; do echo "letter $i" > letters/$i; done`)
	r.awaitRecordOf(s.path, nas.Path("content", "desk/docs"), "/archive/folders/check", nil)
	had, then, alerts := originalRoot(t, s.path), shape.At(r.clock.Now()), r.catchAll()
	r.passes(5 * time.Second)
	r.takeNoMore() // so that the notes stay uncopied, and no job runs beside the restore

	s.Stop()
	s.shell(t, `for f in $(find . -type f); do echo "encrypted $f, for good" > $f.locked; rm $f; done
		for d in . letters Empty; do echo "pay for $d" > $d/README; done`)
	_, err := daemonhost.Accept(s.Config, s.dir.RootID(), true)
	must(t, err)
	s.Start()
	r.Eventually("both backups to stop for the two folders and the note", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_policy_shortfalls WHERE verdict = 'unmet' AND name IN ('letters', 'Empty', 'README')`) == 6
	})
	r.idle()
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: then, Delete: true})
	sameRoot(t, s.path, had)
	r.are(verified, verified)
	r.isQuietAbout(alerts, "lost")
}

func TestAFolderThatARestoreRemovesBeforeItsFirstCopyIsNotLost(t *testing.T) {
	r, s, nas := withTwoDestinations(t, `mkdir letters; echo a > letters/a`)
	r.awaitRecordOf(s.path, nas.Path("content", "desk/docs"), "/archive/folders/check", nil)
	then, alerts := shape.At(r.clock.Now()), r.catchAll()
	r.addUncopied(s, "ransom")
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: then, Delete: true})
	r.are(verified, verified)
	r.isQuietAbout(alerts, "lost")
}

func TestForgettingALossEndsItsAlert(t *testing.T) {
	r, s, _ := withTwoDestinations(t, `mkdir letters other; echo a > letters/a; echo b > letters/b; echo c > other/c`)
	alerts := r.catchAll()
	r.addUncopied(s, "new")
	s.shell(t, `rm -r new`)
	r.are("lost", "lost")
	for _, name := range bothBackups {
		r.Do("POST", "/archive/policies/"+name+"/forget", fields{}, 200, nil)
	}
	r.are(verified, verified)
	r.isQuietAbout(alerts, "lost")
}

func TestFilesThatAnUndoBringsBackFollowTheSource(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `mkdir -p letters/old; for i in $(seq 40); do echo $i > letters/$i; done; echo a > letters/old/a; echo b > letters/b`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.idle()
	copied := filepath.Join(r.to.path, "desk/docs/letters")
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(copied, name))
		return err == nil
	}
	s.shell(t, `rm -r letters/old letters/b; echo more >> letters/1`)
	r.Eventually("the refresh", func() bool { return r.onlyFolder().State == "safe" && !has("b") })
	r.idle()

	var jobs shape.Page[shape.Job]
	r.Do("GET", "/jobs", nil, 200, &jobs)
	r.Do("POST", "/jobs/"+jobs.Items[0].ID+"/restore", fields{}, 200, nil)
	r.awaitFile(filepath.Join(copied, "b"))
	r.are("at_risk: an unusual change")
	r.approveAll("desk.docs")
	r.are(verified)
	r.mirrors(s, "desk/docs")
}

func TestATakeOverSaysWhatTheDirectoryLacks(t *testing.T) {
	r, s, nas := withTwoDestinations(t, `mkdir letters; echo a > letters/a; echo b > letters/b`)
	alerts := r.catchAll()
	r.goesOffline(s.machine)
	var routes []shape.Named
	r.Do("GET", "/routes", nil, 200, &routes)
	for _, route := range routes {
		r.Do("DELETE", "/routes/"+route.ID, nil, 204, nil)
	}
	r.Do("DELETE", "/daemons/"+s.ID.String(), nil, 204, nil)
	r.tells(alerts, "the directory is no longer connected")

	s = r.folder("desk", "/docs")
	r.Do("POST", "/daemons/"+s.ID.String()+"/admit", nil, 204, nil)
	s.Start()
	r.to = nas
	r.add(s, true)
	r.are("at_risk: the directory is empty", "at_risk: the directory is no longer connected")
	r.Eventually("the status to name the folder and the restore", func() bool {
		var status fields
		r.Do("GET", "/status", nil, 200, &status)
		return strings.Contains(fmt.Sprint(status), "the directory lacks \"letters\"; to bring it back, run `signalbox versions restore 'desk:/docs'`")
	})
	r.isQuietAbout(alerts, "forgotten")
}
