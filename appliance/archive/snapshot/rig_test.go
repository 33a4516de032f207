package snapshot

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot/retention"
)

// plain has the paths of the backup without a name.
var plain = newDestination(nil, "")

// rig is a source and its destination.
type rig struct {
	t        testing.TB
	src, dst string
	source   *Source
	backup   *Backup
	now      time.Time
}

// tempDir can be removed although tests make read-only directories in it.
func tempDir(t testing.TB) string {
	dir := t.TempDir()
	t.Cleanup(func() { openUp(dir) })
	return dir
}

func openUp(dir string) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, _ error) error {
		if d != nil && d.IsDir() {
			_ = os.Chmod(path, 0o700)
		}
		return nil
	})
}

func newRig(t testing.TB) *rig { return newRigAt(t, tempDir(t), tempDir(t)) }

func newRigAt(t testing.TB, src, dst string, hooks ...beneath.Hook) *rig {
	needs.Linux(t)
	r := &rig{t: t, src: src, dst: dst, now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}
	r.source = NewSource(beneathtest.Open(t, src), beneathtest.Open(t, t.TempDir()))
	r.backup = r.backupAt(dst, hooks...)
	return r
}

// backupAt has a clock on which each operation takes an hour.
func (r *rig) backupAt(dir string, hooks ...beneath.Hook) *Backup {
	return &Backup{Root: beneathtest.Open(r.t, dir, hooks...), Now: func() time.Time {
		r.now = r.now.Add(time.Hour)
		return r.now
	}}
}

func put(t testing.TB, dir, name, text string) {
	t.Helper()
	path := filepath.Join(dir, name)
	testkit.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
}

// write takes names and texts in turns.
func (r *rig) write(pairs ...string) {
	r.t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		put(r.t, r.src, pair[0], pair[1])
	}
}

func (r *rig) remove(names ...string) {
	r.t.Helper()
	for _, name := range names {
		testkit.NoError(r.t, os.RemoveAll(filepath.Join(r.src, name)))
	}
}

func (r *rig) scan(o ScanOptions) *Scan {
	r.t.Helper()
	scan, err := r.source.Scan(r.t.Context(), o)
	testkit.NoError(r.t, err)
	return scan
}

func (r *rig) take(scan *Scan) *Result {
	r.t.Helper()
	result, err := r.backup.Take(r.t.Context(), scan.State, scan, TakeOptions{})
	testkit.NoError(r.t, err)
	return result
}

func (r *rig) run() *Result {
	r.t.Helper()
	return r.take(r.scan(ScanOptions{}))
}

func (r *rig) runWith(o TakeOptions) *Result {
	r.t.Helper()
	scan := r.scan(ScanOptions{})
	result, err := r.backup.Take(r.t.Context(), scan.State, scan, o)
	testkit.NoError(r.t, err)
	return result
}

// runSafely fails unless nothing at all went wrong.
func (r *rig) runSafely() *Snapshot {
	r.t.Helper()
	return wantClean(r.t, r.run())
}

func wantClean(t testing.TB, result *Result) *Snapshot {
	t.Helper()
	if !result.Safe() || len(result.NotShown)+len(result.SetAside)+len(result.DamagedEvicted) > 0 {
		t.Fatalf("the run is not clean: %+v", *result)
	}
	return result.Snapshot
}

func (r *rig) reader() *Reader {
	reader := NewReader(r.backup.Root, r.backup.Name)
	r.t.Cleanup(reader.Close)
	return reader
}

func (r *rig) records() []*Snapshot {
	r.t.Helper()
	records, err := r.reader().Records()
	testkit.NoError(r.t, err)
	return records
}

// extract restores a record into a new directory.
func (r *rig) extract(s *Snapshot, paths ...string) string {
	r.t.Helper()
	dir, reader := tempDir(r.t), NewReader(r.backup.Root, r.backup.Name)
	defer reader.Close()
	into := testkit.Must(beneath.Open(dir, beneath.Options{}))
	defer into.Close()
	failed, err := Extract(r.t.Context(), reader, RestoreOptions{Tree: s.Tree, Attrs: s.Attrs, Paths: paths}, into)
	if err != nil || len(failed) > 0 {
		r.t.Fatalf("extract snapshot %d: %v, %v", s.Number, failed, err)
	}
	return dir
}

// restore brings a snapshot back into the source.
func (r *rig) restore(id string, o RestoreOptions) []Problem {
	r.t.Helper()
	plan, err := r.source.PlanRestore(r.t.Context(), r.reader(), o)
	testkit.NoError(r.t, err)
	failed, err := plan.Apply(r.t.Context(), id)
	testkit.NoError(r.t, err)
	return failed
}

// expire returns the numbers of the records that have gone.
func (r *rig) expire(keep retention.Rule) (numbers []uint64) {
	r.t.Helper()
	done, err := r.backup.Expire(r.t.Context(), ExpireOptions{Keep: keep})
	testkit.NoError(r.t, err)
	for _, record := range done.Records {
		numbers = append(numbers, record.Number)
	}
	return numbers
}

var keepNothing = retention.Rule{Versions: time.Nanosecond, Deleted: time.Nanosecond}

func command(t testing.TB, name string, args ...string) string {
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

// wantSame has rsync judge two directories. It compares hard links in one direction only, so it runs in both.
func wantSame(t testing.TB, what, a, b string) {
	t.Helper()
	for _, pair := range [][2]string{{a, b}, {b, a}} {
		out := command(t, "rsync", "-aHAXnci", "--delete", "--modify-window=-1", "--exclude=/"+beneath.ControlDir,
			"--filter=-x system.*", "--filter=-x trusted.SGI_*", // XFS shows its ACLs under both
			pair[0]+"/", pair[1]+"/")
		if out != "" {
			t.Fatalf("%s: rsync finds differences from %s to %s:\n%s", what, pair[0], pair[1], out)
		}
	}
}

// preserve copies a directory as it is now.
func preserve(t testing.TB, dir string) string {
	t.Helper()
	saved := tempDir(t)
	command(t, "cp", "-a", dir+"/.", saved)
	return saved
}

// files returns the texts of the regular files in a directory by path, without those of Signalbox.
func files(t testing.TB, dir string) map[string]string {
	t.Helper()
	found := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		name := strings.TrimPrefix(path, dir+"/")
		switch {
		case err != nil:
			return err
		case name == beneath.ControlDir:
			return fs.SkipDir
		case d.Type().IsRegular():
			found[name] = string(testkit.Must(os.ReadFile(path)))
		}
		return nil
	})
	if !os.IsNotExist(err) {
		testkit.NoError(t, err)
	}
	return found
}

// wantFiles takes names and texts in turns.
func wantFiles(t testing.TB, dir string, pairs ...string) {
	t.Helper()
	found := files(t, dir)
	same := len(found) == len(pairs)/2
	for pair := range slices.Chunk(pairs, 2) {
		text, exists := found[pair[0]]
		same = same && exists && text == pair[1]
	}
	if !same {
		t.Fatalf("%s has %q, want %q", dir, found, pairs)
	}
}

// texts returns those of the files in a directory, sorted.
func texts(t testing.TB, dir string) []string { return slices.Sorted(maps.Values(files(t, dir))) }

func wantEqual[T comparable](t testing.TB, what string, got []T, want ...T) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

// wantProblems takes each as "cause path".
func wantProblems(t testing.TB, got []Problem, want ...string) {
	t.Helper()
	var have []string
	for _, p := range got {
		have = append(have, string(p.Cause)+" "+p.Path)
	}
	if !slices.Equal(have, want) {
		t.Fatalf("problems: %v, want %q", got, want)
	}
}

// isWrite reports a call that changes the disk.
func isWrite(op beneath.Op) bool {
	return !slices.Contains([]beneath.Op{beneath.OpResolve, beneath.OpOpen, beneath.OpReadDir, beneath.OpStat, beneath.OpReadlink,
		beneath.OpGetXattr, beneath.OpStatfs, beneath.OpRead, beneath.OpSeek, beneath.OpClose, beneath.OpVerify}, op)
}

// killer leaves the disk as a process would that is killed at its nth write: from then on every call fails.
type killer struct {
	writesLeft int
	dead       bool
	onDeath    func()
}

func (k *killer) arm(n int) { k.writesLeft, k.dead = n, false }

// disarm reports whether the kill came.
func (k *killer) disarm() (killed bool) {
	killed = k.dead
	k.arm(0)
	return killed
}

func (k *killer) hook(op beneath.Op, _ string) error {
	if isWrite(op) && k.writesLeft > 0 {
		if k.writesLeft--; k.writesLeft == 0 {
			if k.dead = true; k.onDeath != nil {
				k.onDeath()
			}
		}
	}
	if k.dead {
		return syscall.ENODEV
	}
	return nil
}

// countingOrigin notes the paths whose contents are sent.
type countingOrigin struct {
	Origin
	sent []string
}

func (o *countingOrigin) Send(ctx context.Context, files []Wanted, receive func(Wanted, Content) error) error {
	for _, file := range files {
		o.sent = append(o.sent, file.Path)
	}
	return o.Origin.Send(ctx, files, receive)
}

// runCounting returns the paths that a run has sent.
func (r *rig) runCounting() (*Result, []string) {
	r.t.Helper()
	scan := r.scan(ScanOptions{})
	from := &countingOrigin{Origin: scan}
	result, err := r.backup.Take(r.t.Context(), scan.State, from, TakeOptions{})
	testkit.NoError(r.t, err)
	return result, from.sent
}

var keepOnlyDeleted = retention.Rule{Versions: time.Nanosecond}

func (r *rig) wantUndamaged() {
	r.t.Helper()
	wantProblems(r.t, testkit.Must(r.reader().Verify(r.t.Context(), Part{}, r.records())).Files)
}

func (r *rig) wantVersion(path, text string) {
	r.t.Helper()
	if found := r.versions(path); !slices.Contains(found, text) {
		r.t.Fatalf("%s has the versions %q, and not %q", path, found, text)
	}
}

// version is one content that a path has had, and a tree that has it.
type version struct {
	*Entry
	Record *Snapshot
	Tree   Hash
}

// entriesOf returns the contents of a path in the order of the records. A return to an earlier content is a version again.
func (r *rig) entriesOf(path string) (versions []version) {
	current := version{Entry: &Entry{}}
	for _, record := range r.records() {
		for _, tree := range record.trees() {
			e := testkit.Must(r.reader().Lookup(r.t.Context(), tree, path))
			if e == nil || e.isDir() {
				continue
			}
			isState := tree == record.Tree && !record.Deleted
			same := func(v version) bool { return v.Hash == e.Hash && v.Target == e.Target }
			if isState && !same(current) || !slices.ContainsFunc(versions, same) {
				versions = append(versions, version{e, record, tree})
			}
			if isState {
				current.Entry = e
			}
		}
	}
	return versions
}

// Snapshots is Records without those of deleted files.
func (r *Reader) Snapshots() ([]*Snapshot, error) {
	records, err := r.Records()
	return slices.DeleteFunc(records, func(s *Snapshot) bool { return s.Deleted }), err
}

// Safe reports that the snapshot equals the scan, and has no known damage.
func (r *Result) Safe() bool { return len(r.Unread) == 0 && len(r.Damaged) == 0 }
