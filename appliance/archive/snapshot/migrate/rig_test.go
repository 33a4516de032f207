package migrate

import (
	"context"
	"crypto/sha256"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/retention"
)

// rig is a destination of an earlier release.
type rig struct {
	t          *testing.T
	src, dst   string
	references string // has a directory for each of some times
	now        time.Time
	name       string // of the backup
}

func unpack(t *testing.T, file string) string {
	needs.Linux(t)
	dir := t.TempDir()
	command(t, "tar", "-xpzf", file, "-C", dir)
	return dir
}

// released has copies of the source as references.
func released(t *testing.T) *rig {
	top := unpack(t, "../../../e2e/testdata/released/schema-120/folder-backup.tar.gz")
	home := top + "/tmp/signalbox-example"
	return &rig{t, home + "/Documents", top + "/dev/shm/signalbox-example/desk/Documents", home + "/generations", later, ""}
}

// recorded has the restores of release 0.5.0 as references. See testdata/record.sh.
func recorded(t *testing.T, disk string) *rig {
	top := unpack(t, "testdata/backup.tar.gz")
	return &rig{t, top + "/Documents", top + "/disks/" + disk, top + "/restores/" + disk, later, ""}
}

// shared has two sources in one root. See testdata/record-shared.sh.
func shared(t *testing.T) *rig {
	top := unpack(t, "testdata/shared.tar.gz")
	home := top + "/tmp/signalbox-shared"
	return &rig{t, home + "/nas", top + "/dev/shm/signalbox-shared/pool", home + "/generations", later, ""}
}

// later is some days after they were recorded.
var later = time.Date(2027, 1, 20, 0, 0, 0, 0, time.UTC)

func command(t *testing.T, name string, args ...string) string {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skipf("needs %s", name)
	}
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

func (r *rig) backup(hooks ...beneath.Hook) *snapshot.Backup {
	return &snapshot.Backup{Root: beneathtest.Open(r.t, r.dst, hooks...), Name: r.name, Now: func() time.Time { return r.now }}
}

// run takes every job for known, unless the facts name some.
func (r *rig) run(facts Facts, hooks ...beneath.Hook) (*Result, error) {
	if facts.Now = r.now; facts.KnownJobs == nil {
		facts.KnownJobs = r.jobs()
	}
	return Run(r.t.Context(), r.backup(hooks...).Root, facts)
}

func (r *rig) jobs() []string {
	return slices.Sorted(maps.Keys(testkit.Must(listJobs(r.backup().Root))))
}

func (r *rig) migrate(facts Facts) *Result {
	r.t.Helper()
	result, err := r.run(facts)
	testkit.NoError(r.t, err)
	return result
}

func (r *rig) reader() *snapshot.Reader {
	reader := snapshot.NewReader(beneathtest.Open(r.t, r.dst), r.name)
	r.t.Cleanup(reader.Close)
	return reader
}

func (r *rig) records() []*snapshot.Snapshot { return testkit.Must(r.reader().Records()) }

func (r *rig) asOf(at time.Time) (last *snapshot.Snapshot) {
	for _, s := range snapshotsAmong(r.records()) {
		if !s.Time.After(at) {
			last = s
		}
	}
	return last
}

func (r *rig) extract(tree snapshot.Hash, a snapshot.Attrs) string {
	r.t.Helper()
	dir := r.t.TempDir()
	failed, err := snapshot.Extract(r.t.Context(), r.reader(), snapshot.RestoreOptions{Tree: tree, Attrs: a}, beneathtest.Open(r.t, dir))
	failed = slices.DeleteFunc(failed, func(p snapshot.Problem) bool { return p.Cause == snapshot.Inexact && os.Geteuid() != 0 })
	if err != nil || len(failed) > 0 {
		r.t.Fatalf("extract: %v, %v", failed, err)
	}
	return dir
}

func (r *rig) times() (all []time.Time) {
	for _, e := range testkit.Must(os.ReadDir(r.references)) {
		all = append(all, testkit.Must(time.Parse(time.RFC3339, e.Name())))
	}
	return all
}

// differences are those that rsync finds, in both directions, between the reference and the snapshot of a time.
func (r *rig) differences(at time.Time) (lines []string) {
	r.t.Helper()
	s := r.asOf(at)
	a, b := filepath.Join(r.references, at.Format(time.RFC3339))+"/", r.extract(s.Tree, s.Attrs)+"/"
	for _, pair := range [][]string{{a, b}, {b, a}} {
		out := command(r.t, "rsync", append([]string{"-aHnci", "--delete", "--modify-window=-1"}, pair...)...)
		for line := range strings.Lines(out) {
			switch line = strings.TrimSpace(line); {
			case line == ".d..t...... ./" && filepath.Base(r.references) == "generations": // those copies were made in a new directory
			case strings.HasSuffix(line, "=> album/cat.txt") && os.Geteuid() != 0: // the unpacked version has another owner than its links
			default:
				lines = append(lines, line)
			}
		}
	}
	return lines
}

func (r *rig) wantReferences(count int) {
	r.t.Helper()
	if len(r.times()) != count {
		r.t.Fatalf("the references are of %v", r.times())
	}
	for _, at := range r.times() {
		if lines := r.differences(at); len(lines) > 0 {
			r.t.Errorf("as of %s rsync finds:\n%s", at, strings.Join(lines, "\n"))
		}
	}
}

// texts returns the contents of the files and the targets of the links below a directory, without those of Signalbox.
func texts(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	testkit.NoError(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == beneath.ControlDir:
			return filepath.SkipDir
		case d.Type().IsRegular():
			all[name[len(dir)+1:]] = string(testkit.Must(os.ReadFile(name)))
		case !d.IsDir():
			all[name[len(dir)+1:]] = testkit.Must(os.Readlink(name))
		}
		return nil
	}))
	return all
}

// listing has every name that the earlier release has written, with its inode, mode and time.
func (r *rig) listing(skipped ...string) []string {
	args := []string{r.dst, "-mindepth", "1"}
	for _, name := range append(skipped, "backup", "backups") {
		args = append(args, "-path", r.control(name), "-prune", "-o")
	}
	return slices.Sorted(strings.Lines(command(r.t, "find", append(args, "!", "-path", r.control(""), "-printf", "%P %i %m %T@\n")...)))
}

func (r *rig) control(name string) string { return filepath.Join(r.dst, beneath.ControlDir, name) }

func (r *rig) glob(pattern string) []string {
	r.t.Helper()
	names := testkit.Must(filepath.Glob(r.control(pattern)))
	if len(names) == 0 {
		r.t.Fatal("there is no", pattern)
	}
	return names
}

// versions returns what lies in the trash.
func (r *rig) versions() (all []File) {
	for _, dir := range r.glob("trash/*") {
		for name, text := range texts(r.t, dir) {
			all = append(all, file(name, text))
		}
	}
	return all
}

// history returns the files in it.
func (r *rig) history() []string { return slices.Sorted(maps.Keys(texts(r.t, r.control("history")))) }

func file(name, text string) File { return File{name, sha256.Sum256([]byte(text))} }

// wantNamed fails unless each file is listed under its path, and can be restored.
func (r *rig) wantNamed(files ...File) {
	r.t.Helper()
	for _, f := range files {
		if v := r.version(f); v == nil {
			r.t.Errorf("no record names that version of %s", f.Path)
		} else if got := file(f.Path, texts(r.t, r.extract(v.Tree, v.Attrs))[f.Path]); got != f {
			r.t.Errorf("%s is restored with other bytes", f.Path)
		}
	}
}

// version returns a tree that has the file, as a state; nil if no record names it.
func (r *rig) version(f File) *snapshot.State {
	for _, record := range r.records() {
		trees := []snapshot.Hash{record.Tree}
		for _, e := range record.Evictions {
			trees = append(trees, e.Tree)
		}
		for _, tree := range trees {
			if e := testkit.Must(r.reader().Lookup(r.t.Context(), tree, f.Path)); isFile(e) && fileOf(f.Path, e) == f {
				return &snapshot.State{Tree: tree, Attrs: record.Attrs}
			}
		}
	}
	return nil
}

type countingOrigin struct {
	snapshot.Origin
	sent []string
}

func (o *countingOrigin) Send(ctx context.Context, files []snapshot.Wanted, receive func(snapshot.Wanted, snapshot.Content) error) error {
	for _, f := range files {
		o.sent = append(o.sent, f.Path)
	}
	return o.Origin.Send(ctx, files, receive)
}

func (r *rig) scan() *snapshot.Scan {
	source := snapshot.NewSource(beneathtest.Open(r.t, r.src), beneathtest.Open(r.t, r.t.TempDir()))
	return testkit.Must(source.Scan(r.t.Context(), snapshot.ScanOptions{}))
}

// take backs the source up, and returns the paths that were sent.
func (r *rig) take() (*snapshot.Result, []string) {
	r.t.Helper()
	scan := r.scan()
	from := &countingOrigin{Origin: scan}
	result, err := r.backup().Take(r.t.Context(), scan.State, from, snapshot.TakeOptions{})
	if err != nil || len(result.Unread)+len(result.Damaged)+len(result.NotShown)+len(result.DamagedEvicted) > 0 {
		r.t.Fatalf("%v: %+v", err, result)
	}
	slices.Sort(from.sent)
	return result, from.sent
}

func (r *rig) expire(keep retention.Rule) *snapshot.Expired {
	return testkit.Must(r.backup().Expire(r.t.Context(), snapshot.ExpireOptions{Keep: keep}))
}
