package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/versions"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

// approveAll approves the held refreshes of a backup.
func (r *backupRig) approveAll(policy string) {
	r.t.Helper()
	r.Eventually("an approval of the current previews", func() bool {
		var plan shape.PolicyPlan
		r.Do("POST", "/archive/policies/"+policy+"/dry-run", nil, 200, &plan)
		var previews []string
		for _, item := range plan.Items {
			for _, h := range item.Held {
				previews = append(previews, h.PreviewID)
			}
		}
		status, body := r.Admin("POST", "/archive/policies/"+policy+"/approve", fields{"previews": previews})
		if status != 200 && status != 409 { // 409: a hold was judged again meanwhile, and has a new preview
			r.t.Fatalf("the approval was answered with %d: %s", status, body)
		}
		return status == 200
	})
}

// seedByRsync makes the copy that a user has before Signalbox.
func (r *backupRig) seedByRsync(t *testing.T, s *backupEnd) {
	must(t, os.MkdirAll(r.to.path+"/desk", 0o755))
	rsync(t, "-aH", "--modify-window=-1", "--exclude=/.archive-control", s.path+"/", r.to.path+"/desk/docs")
}

// withNewServer stops the destination, and has another server take its disk over.
func (r *backupRig) withNewServer(t *testing.T, sources ...*backupEnd) *backupRig {
	for _, s := range append(sources, r.to) {
		s.Stop()
	}
	fresh := &backupRig{archiveRig: newArchiveRig(t)}
	fresh.to = fresh.destination(r.to.path)
	_, err := daemonhost.Accept(fresh.to.Config, daemonconfig.DestinationID, false)
	must(t, err)
	fresh.to.Start()
	return fresh
}

// awaitOrigins waits until exactly these folders of desk:/docs have an origin at the destination that passes a test.
func (r *backupRig) awaitOrigins(test func(*pb.FolderOrigin) bool, want ...string) {
	r.t.Helper()
	copied, err := beneath.Open(filepath.Join(r.to.path, "desk/docs"), beneath.Options{})
	must(r.t, err)
	defer copied.Close()
	r.Eventually(fmt.Sprint("the origins of ", want), func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		origins, err := versions.Origins(copied)
		must(r.t, err)
		var got []string
		for _, o := range origins {
			if test(o) {
				got = append(got, o.GetPath())
			}
		}
		return slices.Equal(got, want)
	})
}

func anyOrigin(*pb.FolderOrigin) bool { return true }

func TestWhatAnOldCopyHasLeftOverMovesToTheVersions(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	const commit = `git add .; git -c user.name=a -c user.email=a@example.org commit -qm `
	s.shell(t, `mkdir -p letters/empty; for i in $(seq 30); do echo $i > letters/$i; done
		git init -q -b main repo; cd repo; for i in $(seq 9); do echo $i > $i; done; `+commit+`old`)
	r.seedByRsync(t, s)
	r.to.shell(t, `mkdir desk/docs/letters/@eaDir; echo thumbnail > desk/docs/letters/@eaDir/1`)
	s.shell(t, `rm -r letters/7 letters/empty; echo new > letters/new
		cd repo; for i in $(seq 10 60); do echo $i > $i; done; `+commit+`new; git gc -q --prune=now`)
	want := originalRoot(t, s.path)
	s.Start()
	r.neverSafe = true
	r.add(s, true)
	r.awaitShortfalls("held", 2)
	r.awaitFile(r.to.path + "/desk/docs/letters/new")
	r.idle()
	r.are(`at_risk: an unusual change waits for your approval, in `)
	if n := r.Count(`SELECT count(*) FROM archive_held_refreshes WHERE why LIKE 'the existing copy has 1 file (letters/7) that %'`); n != 1 {
		t.Errorf("%d holds name the deleted letter", n)
	}
	r.neverSafe = false
	r.approveAll("desk.docs")
	r.are(verified)
	r.idle()
	r.to.shell(t, `cd desk/docs; rm -r letters/@eaDir; test "$(cat .archive-control/trash/*/letters/7)" = 7`)
	r.mirrors(s, "desk/docs")

	// What another program adds later is not the backup's to remove.
	r.to.shell(t, `echo index > desk/docs/letters/index.db`)
	s.shell(t, `echo edited > letters/1; echo newer > letters/newer`)
	r.awaitFile(r.to.path + "/desk/docs/letters/newer")
	r.are(verified)
	r.idle()
	r.to.shell(t, `test -e desk/docs/letters/index.db`)

	r.awaitOrigins(func(o *pb.FolderOrigin) bool { return o.GetHeldSince() == nil }, "letters", "repo")
	fresh := r.withNewServer(t, s)
	s = fresh.folder("desk", "/docs")
	s.Start()
	fresh.add(s, true)
	fresh.are("at_risk: the directory is empty")
	fresh.restoreDirectory(shape.NewRestore{Path: s.path})
	sameRoot(t, s.path+"/repo", want+"/repo")
	s.shell(t, `test "$(git -C repo log -1 --format=%s)" = new; test ! -e letters/7`)
}

func TestANewDiskWithAFewOfTheOldFilesIsToldToRestore(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `mkdir config; for i in $(seq 30); do echo setting $i > config/$i; done`)
	r.seedByRsync(t, s)
	want := originalRoot(t, s.path)
	s.shell(t, `rm config/??`)
	s.Start()
	r.neverSafe = true
	r.add(s, true)
	r.are(`at_risk: a change to "config" waits for your approval; the directory lacks most of what the backup has`)
	r.neverSafe = false
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	sameRoot(t, s.path+"/config", want+"/config")
	r.are(verified)
}

var asOfAdvice = regexp.MustCompile(`as from ransomware, restore with --as-of ([0-9TZ:-]+)`)

func TestAnExistingCopyThatIsHeldTakesNewFilesAndIsRestored(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `mkdir novel inbox same; seq 50 > novel/part; echo milk > todo; echo old > inbox/old; seq 5000 > same/a`)
	r.seedByRsync(t, s)
	s.shell(t, `echo today >> novel/part; echo bread >> todo; rm inbox/old; echo new > inbox/new`)
	s.Start()
	r.add(s, true)
	r.awaitShortfalls("held", 3)
	r.awaitFile(r.to.path + "/desk/docs/inbox/new")
	r.idle()
	var list []shape.Folder
	r.Do("POST", "/archive/folders/check", nil, 200, &list)
	if list[0].Restore != nil {
		t.Errorf("an old copy is offered as the state before a change: %s", *list[0].Restore)
	}
	r.restoreDirectory(shape.NewRestore{Path: s.path, Delete: true})
	s.shell(t, `seq 50 | cmp - novel/part; test "$(cat todo)" = milk; test -e inbox/new`)
}

func TestACopyThatSharesItsFilesWithSnapshotsGetsANewMode(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `mkdir work; seq 50 > work/rates; seq 60 > work/other; chmod 644 work/*`)
	r.seedByRsync(t, s)
	r.to.shell(t, `cp -al desk/docs daily.1`)
	s.shell(t, `chmod 600 work/rates`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.to.shell(t, `test "$(stat -c %a desk/docs/work/rates daily.1/work/rates | xargs)" = '600 644'`)
}

func TestEverydayMailNeedsNoApproval(t *testing.T) {
	const deliver = `mail() { printf 'From: a@example.org\nSubject: %s\n\n%s\n' $2 "$(seq 200)" > $1/17989580$2.M$2.desk; }; `
	r, s, _ := withTwoDestinations(t, deliver+`mkdir -p cur new tmp .Trash/cur .Drafts/cur
		for i in $(seq 10 39); do mail cur $i; done; for i in $(seq 40 69); do mail .Trash/cur $i; done
		mail .Drafts/cur 70; mail new 71; mail new 72; mail new 73`)
	alerts := r.catchAll()
	s.shell(t, deliver+`rm .Trash/cur/* .Drafts/cur/* new/*; mail .Trash/cur 80; mail .Drafts/cur 81; mail new 82; mail new 83; mail new 84`)
	r.are(verified, verified)
	r.idle()
	r.mirrors(s, "desk/docs")
	r.passes(3 * time.Minute)
	alerts.got("all")

	s.shell(t, `for f in new/*; do head -c 2000 /dev/urandom > $f.locked; rm $f; done`)
	r.are("at_risk: an unusual change", "at_risk: an unusual change")
}

func TestACheckThatFailsIsNotSafe(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `echo a > a`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.idle()
	s.shell(t, `for f in $(find . -type f); do echo encrypted > $f.locked; rm $f; done`)
	var list []shape.Folder
	r.Do("POST", "/archive/folders/check", nil, 200, &list)
	if list[0].State == "safe" {
		t.Errorf("%+v", list[0])
	}
	t.Log(list[0].Reason)
}

func TestANewServerRestoresFromTheMostRecentCopy(t *testing.T) {
	r, s, nas := withTwoDestinations(t, `mkdir book same; seq 300 > book/a; seq 301 > book/b; seq 302 > same/a; seq 303 > loose; echo x > gone`)
	usb := r.to
	r.awaitOrigins(anyOrigin, "book", "gone", "loose", "same")
	r.goesOffline(usb.machine)
	r.to = nas
	s.shell(t, `echo more | tee -a book/a loose; echo new > book/new; mkdir fresh; echo f > fresh/f; rm gone`)
	r.are(verified, "at_risk")
	r.idle()
	r.awaitOrigins(func(o *pb.FolderOrigin) bool { return archive.AbsenceAt(o, archive.Latest) == nil }, "book", "fresh", "loose", "same")
	r.awaitRecordOf(s.path, filepath.Join(nas.path, "desk/docs"), "/archive/folders/check", nil)
	want := originalRoot(t, s.path)

	fresh := r.withNewServer(t, s)
	fresh.passes(r.clock.Now().Sub(fresh.clock.Now()))
	s = fresh.folder("desk", "/docs")
	s.Start()
	fresh.add(s, true)
	fresh.to = fresh.serve(usb.dir, usb.path, func(path string) daemonconfig.Example { return daemonconfig.Example{Destination: path} })
	fresh.to.Options.Dialer = mounting{fresh.to.Options.Dialer}
	_, err := daemonhost.Accept(fresh.to.Config, daemonconfig.DestinationID, false)
	must(t, err)
	fresh.to.Start()
	fresh.add(s, true)
	fresh.are("at_risk: the directory is empty", "at_risk: the directory is empty")
	fresh.restoreDirectory(shape.NewRestore{Path: s.path})
	for _, name := range []string{"book", "same", "fresh"} {
		sameRoot(t, s.path+"/"+name, want+"/"+name)
	}
	s.shell(t, `cmp loose `+want+`/loose; test ! -e gone`)

	// The stale disk now waits for approval, and still is not the one to restore from.
	fresh.awaitShortfalls("held", 2)
	fresh.idle()
	fresh.forgetHold("book")
	fresh.restoreDirectory(shape.NewRestore{Path: s.path, Beside: true})
	s.shell(t, `cmp restored-*/book/a book/a; cmp restored-*/loose loose; test ! -e restored-*/gone`)
}

// forgetHold puts a copy back to the moment when it has taken the new files of a held refresh, and has not recorded that hold yet.
func (r *backupRig) forgetHold(name string) {
	r.t.Helper()
	r.awaitOrigins(func(o *pb.FolderOrigin) bool { return o.GetPath() == name && o.GetHeldSince() != nil }, name)
	copied, err := beneath.Open(filepath.Join(r.to.path, "desk/docs"), beneath.Options{})
	must(r.t, err)
	defer copied.Close()
	origins, err := versions.Origins(copied)
	must(r.t, err)
	origins = slices.DeleteFunc(origins, func(o *pb.FolderOrigin) bool { return o.GetPath() != name })
	origins[0].HeldSince, origins[0].CaughtUp = nil, true
	must(r.t, versions.RecordOrigins(copied, origins, r.clock.Now()))
}
