package snapshot

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot/retention"
)

// model backs up a directory that changes at random, and keeps a copy by cp of each state that it has recorded.
type model struct {
	*rig
	*editor
	t      *testing.T
	killer killer
	states map[stateKey]string
}

// stateKey has the attributes of the top directory, whose time can change while its entries stay.
type stateKey struct {
	tree  Hash
	attrs Attrs
}

func newModel(t *testing.T, seed uint64, dst string) *model {
	m := &model{t: t, states: map[stateKey]string{}}
	m.rig = newRigAt(t, tempDir(t), dst, m.killer.hook)
	m.editor = newEditor(t, m.src, seed)
	m.backup.ChangeLimit = 100
	return m
}

// change edits the source, and scans it.
func (m *model) change(edits int) *Scan {
	m.edit(edits)
	scan := m.scan(ScanOptions{})
	m.states[stateKey{scan.Tree, scan.Attrs}] = preserve(m.t, m.src)
	return scan
}

// frozen is a state that stays as it is while the source moves on.
func (m *model) frozen(edits int) *Scan {
	scan := m.change(edits)
	dir := m.states[stateKey{scan.Tree, scan.Attrs}]
	return testkit.Must(NewSource(beneathtest.Open(m.t, dir), beneathtest.Open(m.t, m.t.TempDir())).Scan(m.t.Context(), ScanOptions{}))
}

// killed runs an operation with a kill at its nth write, and reports whether that came.
func (m *model) killed(n int, do func() error) bool {
	m.t.Helper()
	m.killer.arm(n)
	err := do()
	killed := m.killer.disarm()
	if err != nil && !killed {
		m.t.Fatal(err)
	}
	return killed
}

func (m *model) taking(scan *Scan) func() error {
	return func() error {
		_, err := m.backup.Take(m.t.Context(), scan.State, scan, TakeOptions{})
		return err
	}
}

func (m *model) expiring(keep retention.Rule) func() error {
	return func() error {
		_, err := m.backup.Expire(m.t.Context(), ExpireOptions{Keep: keep})
		return err
	}
}

// wantRestorable has rsync judge the last snapshots, and verifies all records.
func (m *model) wantRestorable(what string, last int) {
	m.t.Helper()
	reader := NewReader(m.backup.Root, m.backup.Name)
	defer reader.Close()
	snapshots := testkit.Must(reader.Snapshots())
	for _, s := range snapshots[max(0, len(snapshots)-last):] {
		if state, isKnown := m.states[stateKey{s.Tree, s.Attrs}]; isKnown {
			wantSame(m.t, fmt.Sprintf("%s: snapshot %d", what, s.Number), state, m.extract(s))
		} else if s.Number > 1 || m.backup.Name == "" { // the first run in a shared root adopts the directory above the torrent
			m.t.Fatalf("%s: snapshot %d is no state of the source", what, s.Number)
		}
	}
	damage := testkit.Must(reader.Verify(m.t.Context(), Part{}, testkit.Must(reader.Records())))
	if len(damage.Files)+len(damage.Corrupt) > 0 {
		m.t.Fatalf("%s: %+v", what, damage)
	}
}

// wantShown runs a backup, and has rsync judge the plain copy.
func (m *model) wantShown(what string, scan *Scan) {
	m.t.Helper()
	if s := wantClean(m.t, m.take(scan)); s.Tree != scan.Tree {
		m.t.Fatalf("%s: the newest snapshot is not the scan", what)
	}
	wantSame(m.t, what+": the plain copy", m.states[stateKey{scan.Tree, scan.Attrs}], m.dst)
	testkit.NoError(m.t, filepath.WalkDir(filepath.Join(m.dst, beneath.ControlDir), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && !strings.Contains(path, "/probe-") && testkit.Must(d.Info()).Sys().(*syscall.Stat_t).Nlink > 1 {
			return fmt.Errorf("%s: %s shares its inode", what, path)
		}
		return err
	}))
}

func seeds(t *testing.T, n int, test func(t *testing.T, seed uint64)) {
	for seed := range uint64(n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			test(t, seed)
		})
	}
}

// TestModel interrupts runs and expiries at random writes, and sometimes loses the cache.
func TestModel(t *testing.T) {
	seeds(t, sweep.Length(sweep.Size(2, 8), 300), playModel)
}

// With this seed, a run dies after it has added a name to a file, and before it has renewed that file's stamp.
func TestAHardLinkOutlastsAKill(t *testing.T) { playModel(t, 212) }

func playModel(t *testing.T, seed uint64) {
	m := newModel(t, seed, tempDir(t))
	for step := range sweep.Size(6, 12) {
		what := fmt.Sprint("step ", step)
		scan := m.change(1 + m.IntN(40))
		for m.IntN(2) == 0 {
			m.killed(1+m.IntN(120), m.taking(scan))
			switch m.IntN(4) {
			case 0:
				scan = m.change(m.IntN(10))
			case 1:
				_ = os.Remove(filepath.Join(m.dst, plain.stampsFile))
			case 2:
				m.killed(1+m.IntN(30), m.expiring(retention.Rule{Versions: 6 * time.Hour, Deleted: 12 * time.Hour}))
			}
		}
		m.wantShown(what, scan)
		m.wantRestorable(what, 0)
	}
	m.wantRestorable("at the end", 100)
	m.expire(keepNothing)
	m.wantRestorable("after expiry", 100)
	wantFiles(t, filepath.Join(m.dst, plain.historyDir))
}

// strided returns the writes to kill at: each one, or in a sample a few that differ by seed.
func strided(seed uint64, sample int) (first, stride int) {
	stride = sweep.Size(sample, 1)
	return 1 + int(seed+uint64(stride)/2)%stride, stride
}

func TestAKillAtEachWriteOfARun(t *testing.T) {
	needs.Time(t)
	seeds(t, sweep.Length(1, 20), func(t *testing.T, seed uint64) {
		m := newModel(t, seed, tempDir(t))
		before, after := m.frozen(60), m.frozen(25)
		n, stride := strided(seed, 13)
		for ; ; n += stride {
			wantClean(t, m.take(before))
			m.expire(keepNothing)
			if !m.killed(n, m.taking(after)) {
				break
			}
			what := fmt.Sprint("kill at write ", n)
			m.wantRestorable(what, 2)
			m.wantShown(what, after)
		}
		t.Logf("a run has about %d writes", n-1)
	})
}

func TestAKillAtEachWriteOfAnExpiry(t *testing.T) {
	needs.Time(t)
	seeds(t, sweep.Length(1, 20), func(t *testing.T, seed uint64) {
		m := newModel(t, seed, tempDir(t))
		states := []*Scan{m.frozen(60), m.frozen(25), m.frozen(25)}
		n, stride := strided(seed, 7)
		for ; ; n += stride {
			for _, scan := range states {
				wantClean(t, m.take(scan))
			}
			if !m.killed(n, m.expiring(keepNothing)) {
				break
			}
			m.wantRestorable(fmt.Sprint("kill at write ", n), 3)
			m.expire(keepNothing)
			wantFiles(t, filepath.Join(m.dst, plain.historyDir))
		}
		t.Logf("an expiry has about %d writes", n-1)
	})
}

// TestModelOfRestores restores earlier states over later ones, with a kill in some, and undoes that.
func TestModelOfRestores(t *testing.T) {
	seeds(t, sweep.Length(sweep.Size(2, 8), 300), func(t *testing.T, seed uint64) {
		m := newModel(t, seed, tempDir(t))
		m.source = NewSource(beneathtest.Open(t, m.src, m.killer.hook), m.source.state)
		testkit.NoError(t, os.Mkdir(filepath.Join(m.src, beneath.ControlDir), 0o700))
		for step := range sweep.Size(3, 6) {
			id := fmt.Sprint("restore-", step)
			earlier := wantClean(t, m.take(m.change(40)))
			later := m.change(1 + m.IntN(30))
			o := RestoreOptions{Tree: earlier.Tree, Attrs: earlier.Attrs, Delete: true}
			killed := m.killed(1+m.IntN(200), func() error {
				_, err := testkit.Must(m.source.PlanRestore(t.Context(), m.reader(), o)).Apply(t.Context(), id)
				return err
			})
			if _, err := os.Stat(filepath.Join(m.src, RestoresDir, id, planFile)); killed && (err != nil || m.IntN(2) == 0) {
				wantProblems(t, m.restore(id+"-again", o))
				wantSame(t, id+" repeated", m.states[stateKey{earlier.Tree, earlier.Attrs}], m.src)
				continue
			}
			if !killed {
				wantSame(t, id, m.states[stateKey{earlier.Tree, earlier.Attrs}], m.src)
			}
			wantProblems(t, testkit.Must(m.source.Undo(t.Context(), id)))
			wantSame(t, id+" undone", m.states[stateKey{later.Tree, later.Attrs}], m.src)
		}
	})
}

// TestPowerCuts cuts the power of a real file system during runs and expiries, and right after they have returned.
func TestPowerCuts(t *testing.T) {
	needs.Time(t)
	for _, kind := range sweep.Size([]string{"ext4"}, []string{"ext4", "xfs"}) {
		t.Run(kind, func(t *testing.T) {
			disk := beneathtest.NewDisk(t, kind, filepath.Join(t.TempDir(), "disk"))
			m := newModel(t, 1, disk.Dir)
			m.killer.onDeath = disk.Cut
			cutDuring := func(writes int, do func() error) (finished bool) {
				if finished = !m.killed(1+m.IntN(writes), do); finished {
					disk.Cut()
				}
				_ = m.backup.Root.Close()
				disk.Remount()
				m.backup.Root = beneathtest.Open(t, disk.Dir, m.killer.hook)
				return finished
			}
			for round := range sweep.Length(sweep.Size(4, 40), 1000) {
				what := fmt.Sprint("cut ", round)
				scan := m.change(1 + m.IntN(40))
				if cutDuring(250, m.taking(scan)) {
					if snapshots := testkit.Must(m.reader().Snapshots()); len(snapshots) == 0 || snapshots[len(snapshots)-1].Tree != scan.Tree {
						t.Fatalf("%s: the snapshot that the run has reported is gone", what)
					}
				}
				if round%4 == 3 {
					cutDuring(60, m.expiring(retention.Rule{Versions: 3 * time.Hour, Deleted: 3 * time.Hour}))
				}
				m.wantRestorable(what, 2)
				m.wantShown(what, scan)
			}
		})
	}
}
