package e2e

import (
	"fmt"
	"net/url"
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

const verified = "safe: copied and verified"

// backedUp has a directory that a script has filled, and its first snapshot.
func backedUp(t *testing.T, script string) (*backupRig, *backupEnd) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, script)
	s.Start()
	r.add(s, true)
	r.are(verified)
	return r, s
}

// withTwoDestinations leaves the second, a USB disk, in r.to.
func withTwoDestinations(t *testing.T, script string) (r *backupRig, s, nas *backupEnd) {
	r, s = backedUp(t, script)
	nas = r.to
	r.to = r.serve(archive.Directory{Machine: "desk", Path: "/usb"}, "", func(path string) daemonconfig.Example {
		return daemonconfig.Example{Destination: path}
	})
	r.to.Options.Dialer = mounting{r.to.Options.Dialer}
	r.to.Start()
	r.add(s, true)
	r.are(verified, verified)
	return r, s, nas
}

func (s *backupEnd) shell(t testing.TB, script string) string {
	t.Helper()
	c := exec.Command("sh", "-ec", script)
	c.Dir = s.path
	c.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=t", "GIT_AUTHOR_EMAIL=t@example.com", "GIT_COMMITTER_NAME=t", "GIT_COMMITTER_EMAIL=t@example.com"}
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// onlyFolder runs all backups, and returns the first.
func (r *backupRig) onlyFolder() shape.Folder {
	var list []shape.Folder
	r.Do("POST", "/archive/folders/check", nil, 200, &list)
	return list[0]
}

// remember copies the directory as it is now.
func (s *backupEnd) remember(t *testing.T) string {
	kept := filepath.Join(t.TempDir(), "kept")
	s.shell(t, "rsync -aHAX --modify-window=-1 --exclude=/.archive-control ./ "+kept)
	return kept
}

// equals has rsync judge a directory below this one.
func (s *backupEnd) equals(t testing.TB, dir, want string) {
	t.Helper()
	if out := s.shell(t, "rsync -aHAXnci --modify-window=-1 --delete --exclude=/.archive-control "+want+"/ "+dir+"/"); out != "" {
		t.Errorf("%s differs from %s:\n%s", filepath.Join(s.path, dir), want, out)
	}
}

// mirrors judges the plain copy.
func (r *backupRig) mirrors(s *backupEnd, copied string) {
	r.t.Helper()
	r.to.equals(r.t, copied, s.path)
}

// approve accepts the large change that the plan of a policy shows.
func (r *backupRig) approve(policy string) {
	r.t.Helper()
	var plan shape.PolicyPlan
	r.Do("GET", "/archive/policies/"+policy+"/plan", nil, 200, &plan)
	var previews []string
	for _, item := range plan.Items {
		for _, h := range item.Held {
			previews = append(previews, h.PreviewID)
		}
	}
	r.Do("POST", "/archive/policies/"+policy+"/approve", fields{"previews": previews}, 200, nil)
}

// now is a time as of which a restore takes the snapshots so far.
func (r *backupRig) now() shape.Timestamp { return shape.At(r.to.clock.Now()) }

func (r *backupRig) versionsOf(path string) (list []string) {
	r.t.Helper()
	var page shape.VersionPage
	r.Do("GET", "/archive/versions?path="+url.QueryEscape(path), nil, 200, &page)
	for _, v := range page.Items {
		list = append(list, fmt.Sprint(v.Path, " ", v.Bytes, map[bool]string{true: " deleted"}[v.Deleted]))
	}
	return list
}
