package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

// backupRig has a destination whose disk cannot be told from the others.
type backupRig struct {
	*archiveRig
	to *backupEnd

	neverSafe bool // not even on the way to the awaited states
}

// backupEnd is a directory with its daemon. The server knows it by a made-up path.
type backupEnd struct {
	*machine
	dir  archive.Directory
	path string
}

func newBackupRig(t *testing.T) *backupRig {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := &backupRig{archiveRig: newArchiveRig(t)}
	r.to = r.destination("")
	r.to.Start()
	return r
}

// serve makes a daemon that is not started, for a directory that is new unless a path is given.
func (r *backupRig) serve(dir archive.Directory, path string, e func(path string) daemonconfig.Example) *backupEnd {
	s := &backupEnd{machine: r.machine(dir.DaemonName()), dir: dir, path: path}
	if path == "" {
		s.path = s.Path("content", "")
	}
	example := e(s.path).WithDefaultRoots()
	s.Config.Roots, s.Config.Destination = example.Roots, example.Destination
	for _, root := range example.Roots {
		must(r.t, os.MkdirAll(root.Path, 0o700))
	}
	s.Options.QuietWith = appliancetest.NewJump(time.Minute) // files that were just written need not age
	return s
}

func (r *backupRig) destination(path string) *backupEnd {
	s := r.serve(archive.Directory{Machine: "nas", Path: "/backup"}, path, func(path string) daemonconfig.Example {
		return daemonconfig.Example{Destination: path}
	})
	s.Options.Dialer = mounting{s.Options.Dialer}
	return s
}

func (r *backupRig) folder(machine, path string) *backupEnd {
	dir := archive.Directory{Machine: machine, Path: path}
	return r.serve(dir, "", func(path string) daemonconfig.Example {
		return daemonconfig.Example{Roots: []daemonconfig.Root{{ID: dir.RootID(), Kind: daemonconfig.Content, Path: path}}}
	})
}

// add returns the stage at which the setup of a backup comes to rest.
func (r *backupRig) add(s *backupEnd, separate bool) string {
	r.t.Helper()
	var setup shape.FolderSetup
	r.Eventually("the setup of "+s.dir.String(), func() bool {
		r.Do("POST", "/archive/folders", shape.NewFolder{From: shape.Directory(s.dir), To: shape.Directory(r.to.dir), SeparateDisks: separate}, 200, &setup)
		return setup.Stage == shape.SetupDone || setup.Stage == shape.SetupDisks
	})
	return setup.Stage
}

var jargon = regexp.MustCompile(`route|batch|outbox|torrent`)

// are waits until the list has a row for each text, which begins with it.
func (r *backupRig) are(want ...string) {
	r.t.Helper()
	last := ""
	r.Eventually(fmt.Sprintf("the folders %q", want), func() bool {
		var list []shape.Folder
		r.Do("POST", "/archive/folders/check", nil, 200, &list)
		var got []string
		for _, f := range list {
			got = append(got, f.State+": "+f.Reason)
			if (f.State == "safe") != (f.AsOf != nil) || r.neverSafe && f.State == "safe" || jargon.MatchString(f.Reason) {
				r.t.Fatalf("%+v", f)
			}
		}
		if now := fmt.Sprintf("%q", got); now != last {
			last = now
			r.t.Log(now)
		}
		return slices.EqualFunc(got, want, strings.HasPrefix)
	})
}

// mirrors has rsync judge a copy, and diff where there is none.
func (r *backupRig) mirrors(s *backupEnd, copied string) {
	r.t.Helper()
	copied = filepath.Join(r.to.path, copied)
	judge := exec.Command("rsync", "-rlpHnci", "--delete", "--exclude=/.archive-control", s.path+"/", copied+"/")
	if judge.Err != nil {
		judge = exec.Command("diff", "-r", "--exclude=.archive-control", s.path, copied)
	}
	out, err := judge.CombinedOutput()
	if differs := regexp.MustCompile(`(?m)^\S+ \./\n`).ReplaceAll(out, nil); err != nil || len(differs) > 0 { // the top has a mode of its own
		r.t.Errorf("%s differs from %s (%v):\n%s", copied, s.dir, err, out)
	}
}

// idle waits until the destination is through with its jobs.
func (r *backupRig) idle() {
	r.Eventually("the jobs to end", func() bool {
		s := r.to.status()
		return len(s.Jobs)+len(s.Closing) == 0
	})
}

const verified = "safe: copied and verified"

func TestBackupsKeepTheirTreesApart(t *testing.T) {
	r := newBackupRig(t)
	all := []*backupEnd{r.folder("desk", "/home/Documents"), r.folder("desk", "/home/Pictures"), r.folder("laptop", "/home/Pictures"), r.folder("laptop", "/old/Pictures")}
	copies := []string{"desk/Documents", "desk/Pictures", "laptop/Pictures", "laptop/Pictures-2"}
	for i, s := range all {
		// The first has only what all others have too, and the last two are equal.
		s.Put("content", "2025/LICENSE", []byte("free"))
		if i > 0 {
			s.Put("content", "2025/own", fmt.Append(nil, min(i, 2)))
		}
		s.Start()
	}
	if stage := r.add(all[0], false); stage != shape.SetupDisks {
		t.Fatalf("with disks that cannot be told apart, the stage is %s", stage)
	}
	for i, s := range all {
		if stage := r.add(s, i == 0); stage != shape.SetupDone {
			t.Fatalf("%s: the stage is %s, although the disks were declared once", s.dir, stage)
		}
	}
	r.are(verified, verified, verified, verified)
	for i, s := range all {
		r.mirrors(s, copies[i])
	}

	all[2].Put("content", "2025/own", []byte("edited"))
	r.are(verified, verified, verified, verified)
	for i, s := range all {
		r.mirrors(s, copies[i])
	}
	if n := r.Count(`SELECT count(*) FROM audit_log WHERE action = 'archive.policy.create'`); n != len(all) || r.add(all[0], false) != shape.SetupDone {
		t.Errorf("%d audit rows, or a repeated request was not done", n)
	}
	r.Do("POST", "/archive/folders", shape.NewFolder{From: shape.Directory{Machine: "desk", Path: "/home"}, To: shape.Directory(r.to.dir)}, 409, nil)

	// Only the destination's disk is left.
	for _, s := range append(all, r.to) {
		s.Stop()
	}
	fresh := &backupRig{archiveRig: newArchiveRig(t)}
	fresh.to = fresh.destination(r.to.path)
	_, err := daemonhost.Accept(fresh.to.Config, daemonconfig.DestinationID, false)
	must(t, err)
	fresh.to.Start()
	empty := fresh.folder("laptop", "/old/Pictures")
	empty.Start()
	fresh.add(empty, true)
	fresh.neverSafe = true
	fresh.are(`at_risk: the directory is empty, and only the backup has "2025"`)
	if n := fresh.Count(`SELECT count(*) FROM daemon_storage WHERE root_id LIKE '%.%'`); n != len(all)+1 {
		t.Errorf("the new server knows %d roots", n)
	}
	fresh.mirrors(all[3], copies[3])
}

func TestTheCopyOfAPrivateDirectoryIsPrivate(t *testing.T) {
	r := newBackupRig(t)
	made, taken := filepath.Join(r.to.path, "desk/new"), filepath.Join(r.to.path, "desk/old")
	must(t, os.MkdirAll(taken, 0o755)) // as rsync has left it
	for _, dir := range []string{"/new", "/old"} {
		s := r.folder("desk", dir)
		s.Put("content", "a", []byte(dir))
		must(t, os.Chmod(s.path, 0o700))
		s.Start()
		r.add(s, true)
	}
	r.Eventually("both copies to be closed", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return !slices.ContainsFunc([]string{made, taken}, func(dir string) bool {
			st, err := os.Stat(dir)
			return err != nil || st.Mode().Perm() != 0o700
		})
	})
}

func TestTheStateOfABackupRestsOnEvidence(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.Put("content", "2025/a", []byte("a"))
	s.Start()
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.add(s, true)
	r.are("copying")
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
	r.are(verified)

	r.to.Stop()
	must(t, os.Rename(r.to.path, r.to.path+".away"))
	must(t, os.Mkdir(r.to.path, 0o755))
	r.to.Start()
	r.are("at_risk: the destination's disk is not mounted")
	r.Do("POST", "/archive/folders", shape.NewFolder{From: shape.Directory(s.dir), To: shape.Directory(r.to.dir)}, 409, nil)
	r.to.Stop()
	must(t, os.Remove(r.to.path)) // nothing was written into the mount point
	must(t, os.Rename(r.to.path+".away", r.to.path))
	r.to.Start()
	r.are(verified)

	const policy = "/archive/policies/desk.docs"
	var p shape.ArchivePolicy
	r.Do("GET", policy, nil, 200, &p)
	p.Rule.KeepVersionsSeconds = 86400
	r.Do("PUT", policy, map[string]any{"rule": p.Rule}, 409, nil)
	r.Do("PUT", policy, map[string]any{"rule": p.Rule, "confirm": true}, 200, &p)
	r.are(verified)
	r.Do("POST", policy+"/disable", "{}", 200, nil)
	r.are("at_risk: the backup is turned off")

	r.to.Stop()
	must(t, os.RemoveAll(filepath.Join(r.to.path, "desk")))
	must(t, os.RemoveAll(s.Path("content", "2025")))
	r.to.Start()
	r.Do("POST", policy+"/enable", map[string]any{"revision": p.Revision}, 200, nil)
	r.are(`lost: neither the directory nor its backup has an intact copy of "2025"`)
}

func TestAnEmptyReplacementOfADestinationIsNoAllClear(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.Put("content", "2025/a", []byte("a"))
	s.Start()
	r.add(s, true)
	r.are(verified)
	alerts := r.catchAll()
	r.to.Stop()
	must(t, os.Rename(r.to.path, r.to.path+".dead"))
	must(t, os.Mkdir(r.to.path, 0o755))
	r.to.Start()
	r.tells(alerts, "is missing or not mounted")

	r.to.Stop()
	_, err := daemonhost.Accept(r.to.Config, daemonconfig.DestinationID, true)
	must(t, err)
	r.to.Start()
	r.Eventually("the end of that alert", func() bool {
		r.passes(5 * time.Second)
		return slices.ContainsFunc(alerts.hooks["all"].incidentMessages(), func(m incidentMessage) bool {
			hasEnded := strings.Contains(m.text, "can be used again, but") // its subject may be about the missing copy
			if hasEnded && m.kind == "resolved" || strings.Contains(m.text, "nas:/backup is back") {
				t.Fatalf("%s: %s", m.kind, m.text)
			}
			return hasEnded
		})
	})
}

var restoreAdvice = regexp.MustCompile("`signalbox versions restore '?([^' ]+)'? --as-of ([^ ]+) --delete` puts the backup")

func TestTheAdviceAfterRansomwareBringsTheDirectoryBack(t *testing.T) {
	r := newBackupRig(t)
	dir := archive.Directory{Machine: "desk", Path: filepath.Join(t.TempDir(), "docs")} // the advice names it, so it is not made up
	s := r.serve(dir, dir.Path, func(path string) daemonconfig.Example {
		return daemonconfig.Example{Roots: []daemonconfig.Root{{ID: dir.RootID(), Kind: daemonconfig.Content, Path: path}}}
	})
	s.shell(t, `mkdir letters .stfolder; for i in 1 2 3 4 5 6; do echo "letter $i" > letters/$i; echo "loose $i" > loose$i; done`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.idle()
	r.awaitRecordOf(s.path, filepath.Join(r.to.path, "desk/docs"), "/archive/folders/check", nil)
	had, alerts := originalRoot(t, s.path), r.catchAll()
	r.passes(5 * time.Second)

	s.Stop()
	s.shell(t, `for f in $(find . -type f); do echo "encrypted $f, for good" > $f.locked; rm $f; done
		mkdir ransom; for d in . letters .stfolder ransom; do echo "pay for $d" > $d/README; done`)
	s.Start()
	r.tells(alerts, "has lost its mark")
	s.Stop()
	_, err := daemonhost.Accept(s.Config, dir.RootID(), true)
	must(t, err)
	s.Start()
	r.Eventually("the holds, and the copy of a new folder", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		_, err := os.Stat(filepath.Join(r.to.path, "desk/docs/ransom/README"))
		return err == nil && r.Count(`SELECT count(*) FROM archive_policy_shortfalls WHERE kind = 'held'`) >= 8
	})
	r.idle()
	var advice []string
	r.Eventually("the advice", func() bool {
		r.passes(5 * time.Second)
		advice = restoreAdvice.FindStringSubmatch(fmt.Sprint(alerts.hooks["all"].incidentMessages()))
		return advice != nil
	})
	r.restoreDirectory(shape.NewRestore{Path: advice[1], AsOf: shape.Timestamp(advice[2]), Delete: true})
	sameRoot(t, s.path, had)
}

func TestBackupsResumeOnAnEmptyDestination(t *testing.T) {
	r := newBackupRig(t)
	all := []*backupEnd{r.folder("desk", "/docs"), r.folder("desk", "/pics")}
	for _, s := range all {
		s.Put("content", "2025/a", []byte(s.dir.Path))
		s.Start()
		r.add(s, true)
	}
	r.are(verified, verified)
	for _, damage := range []func(){
		func() { must(t, os.RemoveAll(filepath.Join(r.to.path, "desk/docs/.archive-control"))) },
		func() {
			must(t, os.Rename(r.to.path, r.to.path+".dead"))
			must(t, os.Mkdir(r.to.path, 0o755))
			_, err := daemonhost.Accept(r.to.Config, daemonconfig.DestinationID, true)
			must(t, err)
		},
	} {
		r.idle()
		r.to.Stop()
		damage()
		r.to.Start()
		r.are(verified, verified)
		r.mirrors(all[0], "desk/docs")
		r.mirrors(all[1], "desk/pics")
	}
}

func TestABackupWhoseDaemonHasStoppedIsAtRisk(t *testing.T) {
	r := newBackupRig(t)
	docs, pics := r.folder("desk", "/docs"), r.folder("desk", "/pics")
	docs.Put("content", "cv.odt", []byte("cv"))
	docs.Put("content", "app.lock", []byte("4711"))
	for _, s := range []*backupEnd{docs, pics} {
		s.Start()
		r.add(s, true)
	}
	r.are(verified, "safe")
	r.Do("PATCH", "/archive/queue", fields{"paused": true}, 200, nil)
	docs.Put("content", "uncopied.lock", []byte("4712"))
	r.Eventually("the second lock file", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_policy_content`) == 3
	})
	must(t, os.Remove(docs.Path("content", "app.lock")))
	must(t, os.Remove(docs.Path("content", "uncopied.lock")))
	r.Eventually("the list to forget the lock files", func() bool {
		var list []shape.Folder
		r.Do("POST", "/archive/folders/check", nil, 200, &list)
		return list[0].Reason == "copied and verified" && r.Count(`SELECT count(*) FROM archive_absences`) == 0
	})
	r.goesOffline(docs.machine)
	r.are("at_risk: its daemon is not running, although desk is online", "safe")
	r.goesOffline(pics.machine)
	r.are(verified+"; desk is offline", "safe")
}

func TestADestinationWithoutAFreeBlockGivesItsFilesBack(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	disk := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=3g", "tmpfs", disk).CombinedOutput(); err != nil {
		t.Skipf("cannot mount a file system: %s", out)
	}
	t.Cleanup(func() { must(t, exec.Command("umount", "-l", disk).Run()) })
	r := &backupRig{archiveRig: newArchiveRig(t)}
	r.to = r.destination(disk)
	r.to.Start()
	s := r.folder("desk", "/docs")
	s.Put("content", "2025/a", []byte("a"))
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.idle()

	r.to.Stop()
	must(t, exec.Command("mount", "-o", "remount,size=33m", disk).Run())
	if os.WriteFile(filepath.Join(disk, "filler"), make([]byte, 34<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	r.to.Start()
	s.Put("content", "2025/b", []byte("b"))
	r.are(`at_risk: the destination has no space for "2025"`)
	must(t, os.Remove(s.Path("content", "2025/a")))
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	sameListing(t, listing(t, s.Path("content", "2025")), map[string]string{"a": "a", "b": "b"})
}
