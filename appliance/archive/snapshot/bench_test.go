package snapshot

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// cpu returns the processor seconds that do has cost this process and the programs that it ran.
func cpu(do func()) float64 {
	used := func() (sum time.Duration) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var u syscall.Rusage
			_ = syscall.Getrusage(who, &u)
			sum += time.Duration(u.Utime.Nano() + u.Stime.Nano())
		}
		return sum
	}
	before := used()
	do()
	return (used() - before).Seconds()
}

// tool is one program that backs up src into dst.
type tool struct {
	name    string
	prepare func()
	backUp  func(run int)
	restore func(into string)
	list    func() // every file of the last run
}

func tools(b *testing.B, src string) []tool {
	dir := func() string { return filepath.Join(b.TempDir(), "backup") }
	r, mirror, linked, restic, borg := newRigAt(b, src, b.TempDir()), dir(), b.TempDir(), dir(), dir()
	b.Setenv("RESTIC_REPOSITORY", restic)
	b.Setenv("RESTIC_PASSWORD", "secret")
	b.Setenv("RESTIC_CACHE_DIR", b.TempDir())
	b.Setenv("BORG_REPO", borg)
	b.Setenv("BORG_BASE_DIR", b.TempDir())
	var last *Snapshot
	var archive string
	all := []tool{{
		name:   "signalbox",
		backUp: func(int) { last = r.runSafely() },
		restore: func(into string) {
			o := RestoreOptions{Tree: last.Tree, Attrs: last.Attrs}
			wantProblems(b, testkit.Must(Extract(b.Context(), r.reader(), o, beneathtest.Open(b, into))))
		},
		list: func() {
			testkit.NoError(b, r.reader().Diff(b.Context(), Hash{}, last.Tree, func(Change) error { return nil }))
		},
	}, {
		name:    "rsync",
		backUp:  func(int) { command(b, "rsync", "-aHAX", "--delete", src+"/", mirror) },
		restore: func(into string) { command(b, "rsync", "-aHAX", mirror+"/", into) },
	}, {
		name: "link-dest",
		backUp: func(run int) {
			command(b, "rsync", "-aHAX", fmt.Sprintf("--link-dest=%s/%d", linked, run-1), src+"/", fmt.Sprintf("%s/%d", linked, run))
		},
	}, {
		name:    "restic",
		prepare: func() { command(b, "restic", "init") },
		backUp:  func(int) { command(b, "restic", "backup", "-q", src) },
		restore: func(into string) { command(b, "restic", "restore", "-q", "latest", "--target", into) },
		list:    func() { command(b, "restic", "ls", "latest") },
	}, {
		name:    "borg",
		prepare: func() { command(b, "borg", "init", "--encryption=none") },
		backUp: func(run int) {
			archive = fmt.Sprint("::", run)
			command(b, "borg", "create", archive, src)
		},
		restore: func(into string) { command(b, "env", "-C", into, "borg", "extract", archive) },
		list:    func() { command(b, "borg", "list", archive) },
	}}
	return slices.DeleteFunc(all, func(t tool) bool {
		_, err := exec.LookPath(t.name)
		return t.prepare != nil && err != nil
	})
}

// fillRandomly writes files of 1 to 8 KiB, so many to a directory, and large ones of 100 MB.
func fillRandomly(b *testing.B, dir string, small, perDir, large int) {
	bytes := rand.NewChaCha8([32]byte{})
	write := func(name string, size int) {
		data := make([]byte, size)
		testkit.Must(bytes.Read(data))
		put(b, dir, name, string(data))
	}
	for i := range small {
		write(fmt.Sprintf("d%d/d%d/file-%07d.txt", i/perDir/20, i/perDir, i), 1024+int(bytes.Uint64()%7168))
	}
	for i := range large {
		write(fmt.Sprintf("large-%d.bin", i), 100e6)
	}
}

// BenchmarkBesidePeers is the processor time of a first backup, of one after an edit, of a restore and of a listing, beside rsync, and
// restic and Borg if they are installed. It runs once. docs/dev/benchmarks.md has the figures.
func BenchmarkBesidePeers(b *testing.B) {
	for _, c := range []struct {
		name                 string
		small, perDir, large int
	}{{"2000", 2000, 50, 0}, {"20000", 20_000, 50, 0}, {"20000+400MB", 20_000, 50, 4}, {"20000+400MB-flat", 20_000, 20_000, 4},
		{"200000", 200_000, 50, 0}} {
		b.Run(c.name, func(b *testing.B) {
			src := b.TempDir()
			fillRandomly(b, src, c.small, c.perDir, c.large)
			all := tools(b, src)
			measure := func(step string, runs int, do func(t tool) func()) {
				for _, t := range all {
					if work := do(t); work != nil {
						syscall.Sync()
						b.ReportMetric(cpu(work)/float64(runs), step+"-"+t.name+"-s")
					}
				}
			}
			for _, t := range all {
				if t.prepare != nil {
					t.prepare()
				}
			}
			measure("first", 1, func(t tool) func() { return func() { t.backUp(0) } })
			const edits = 5
			measure("edit", edits, func(t tool) func() {
				t.backUp(1) // the other tools' edits are not this one's
				return func() {
					for run := range edits {
						put(b, src, "d0/d0/file-0000007.txt", fmt.Sprint(t.name, run, strings.Repeat(" ", run)))
						t.backUp(2 + run)
					}
				}
			})
			measure("list", 1, func(t tool) func() { return t.list })
			measure("restore", 1, func(t tool) func() {
				if t.restore == nil {
					return nil
				}
				into := b.TempDir()
				return func() { t.restore(into) }
			})
		})
	}
}

// BenchmarkMemory is the peak of resident memory while one process scans and backs up a million files, again after an edit, and again
// after all have been renamed. Run each case in a process of its own, with the limit that a daemon sets.
func BenchmarkMemory(b *testing.B) {
	const small = 1_000_000
	for name, perDir := range map[string]int{"nested": 50, "flat": small} {
		b.Run(name, func(b *testing.B) {
			r := newRig(b)
			for i := range small {
				put(b, r.src, fmt.Sprintf("top/d%d/d%d/file-%07d.txt", i/perDir/20, i/perDir, i), fmt.Sprint(i))
			}
			step := func(name string, do func()) {
				b.ReportMetric(cpu(do), name+"-s")
				var u syscall.Rusage
				testkit.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
				b.ReportMetric(float64(u.Maxrss)/1024, name+"-peak-MiB")
			}
			step("1-first", func() { r.runSafely() })
			r.write("top/d0/d0/file-0000007.txt", "edited")
			step("2-edit", func() { r.runSafely() })
			testkit.NoError(b, os.Rename(filepath.Join(r.src, "top"), filepath.Join(r.src, "renamed")))
			step("3-rename", func() { r.runSafely() })
			step("4-expire", func() { r.expire(keepNothing) })
			step("5-scrub", func() { testkit.Must(r.backup.Scrub(b.Context())) })
		})
	}
}
