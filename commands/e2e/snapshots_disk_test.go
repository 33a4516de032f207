//go:build linux

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot"
	"signalbox/commands/cli"
)

// backupDisk is a copy that the test writes as a daemon would. The binary meets it without a server, daemon or configuration.
type backupDisk struct {
	t                      testing.TB
	binary, home, src, dst string
	source                 *snapshot.Source
	backup                 *snapshot.Backup
	now                    time.Time
}

func newBackupDisk(t testing.TB) *backupDisk {
	d := &backupDisk{t: t, binary: buildBinary(t), home: t.TempDir(), src: t.TempDir(), dst: t.TempDir(), now: time.Now().Add(-100 * time.Hour)}
	d.source = snapshot.NewSource(beneathtest.Open(t, d.src), beneathtest.Open(t, t.TempDir()))
	d.backup = &snapshot.Backup{Root: beneathtest.Open(t, d.dst), Now: func() time.Time { return d.now }}
	return d
}

func (d *backupDisk) write(name, text string) {
	file := filepath.Join(d.src, name)
	testkit.NoError(d.t, os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644))
}

func (d *backupDisk) take() *snapshot.Snapshot {
	scan := testkit.Must(d.source.Scan(d.t.Context(), snapshot.ScanOptions{}))
	return testkit.Must(d.backup.Take(d.t.Context(), scan.State, scan, snapshot.TakeOptions{})).Snapshot
}

// hourly takes a snapshot of each version of cv.txt.
func (d *backupDisk) hourly(texts ...string) {
	for _, text := range texts {
		d.write("cv.txt", text)
		d.now = d.now.Add(time.Hour)
		d.take()
	}
}

// exits runs a line of the shell, in which $SRC and $COPY are the two directories.
func (d *backupDisk) exits(code int, line string, wanted ...string) string {
	d.t.Helper()
	cmd := exec.Command("/bin/sh", "-ec", line)
	cmd.Dir = d.home
	cmd.Env = []string{"HOME=" + d.home, "PATH=" + filepath.Dir(d.binary) + ":/usr/bin:/bin", "SRC=" + d.src, "COPY=" + d.dst, "TZ=Asia/Tokyo"}
	out, _ := cmd.CombinedOutput()
	for _, want := range append(wanted, "") {
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			d.t.Fatalf("%s: exit code %d, want %d and %q in\n%s", line, cmd.ProcessState.ExitCode(), code, want, out)
		}
	}
	return string(out)
}

// same has rsync judge two directories. It compares hard links in one direction only, so it runs in both.
func (d *backupDisk) same(a, b string) {
	d.t.Helper()
	if _, err := exec.LookPath("rsync"); err != nil {
		d.t.Skip("needs rsync")
	}
	const rsync = "rsync -aHAXnci --delete --modify-window=-1"
	if out := d.exits(0, fmt.Sprintf("%[1]s %[2]s/ %[3]s/ & %[1]s %[3]s/ %[2]s/; wait $!", rsync, a, b)); out != "" {
		d.t.Fatalf("%s and %s differ:\n%s", a, b, out)
	}
}

func TestExtractTakesPathsAndOverwritesNothing(t *testing.T) {
	t.Parallel()
	d := newBackupDisk(t)
	d.write("taxes/2025/form", "form")
	d.write("taxes/gone", "deleted")
	d.hourly("first")
	testkit.NoError(t, os.Remove(d.src+"/taxes/gone"))
	d.hourly("second")
	d.exits(0, `signalbox snapshots extract $COPY/cv.txt --as-of 5910m --into out; cat out/cv.txt`, "first")
	d.exits(0, `signalbox snapshots extract $COPY/taxes gone --into out; cat out/taxes/gone`, "deleted")
	d.exits(0, `signalbox snapshots extract $COPY taxes/2025/ --into out; cat out/taxes/2025/form out/taxes/gone`, "formdeleted")
	d.exits(0, `mkdir other; ln -s "$SRC" other/taxes; cp -a out before`)
	for line, code := range map[string]int{
		`$COPY --into out`:                     cli.ExitConflict,
		`$COPY cv.txt --into out`:              cli.ExitConflict,
		`$COPY/taxes/gone --into other`:        cli.ExitConflict,
		`$COPY cv.txt misspelled --into none`:  cli.ExitNotFound,
		`$COPY --as-of 2020-01-01 --into none`: cli.ExitConflict,
		`$COPY ../cv.txt --into none`:          cli.ExitUsage,
		`$COPY --into $COPY/none`:              cli.ExitUsage,
		`$COPY`:                                cli.ExitUsage,
	} {
		d.exits(code, "signalbox snapshots extract "+line)
	}
	d.same("before", "out")
	d.exits(0, `test ! -e none; test ! -e $COPY/none; test ! -e out/.archive-control`)
}

func TestDamageIsNamedAndTheRestIsExtracted(t *testing.T) {
	t.Parallel()
	d := newBackupDisk(t)
	d.write("letters/only-here", "a letter")
	d.write("photos/a.jpg", "a photo")
	d.write("photos/b.jpg", "another")
	d.hourly("first", "second")
	d.exits(0, `signalbox snapshots verify $COPY`, "every version is intact")
	d.exits(cli.ExitUsage, `signalbox snapshots verify $COPY/photos`, "whole backup")
	d.exits(0, `cd $COPY; for f in photos/a.jpg .archive-control/history/*/cv.txt; do printf X | dd of=$f conv=notrunc; done
		echo damaged > $(grep -rl only-here .archive-control/backup/trees)`)
	d.exits(cli.ExitFailed, `signalbox snapshots verify $COPY`, "lost: photos/a.jpg", "lost: cv.txt", "lost: letters")
	d.exits(cli.ExitFailed, `signalbox snapshots extract $COPY --into out`, "not extracted: photos/a.jpg", "not extracted: letters")
	d.exits(0, `test ! -e out/photos/a.jpg; cat out/photos/b.jpg out/cv.txt`, "anothersecond")
	d.exits(cli.ExitFailed, `signalbox snapshots prune $COPY --keep-versions 1h --yes`, "nothing expires")
}

func TestAReadOnlyDiskIsExtractedAndVerified(t *testing.T) {
	needs.Root(t)
	t.Parallel()
	d, mount := newBackupDisk(t), t.TempDir()
	d.hourly("first", "second")
	if out, err := exec.Command("mount", "-o", "bind,ro", d.dst, mount).CombinedOutput(); err != nil {
		t.Skipf("cannot mount a file system: %s", out)
	}
	t.Cleanup(func() { testkit.NoError(t, syscall.Unmount(mount, syscall.MNT_DETACH)) })
	d.dst = mount
	d.exits(0, `signalbox snapshots verify $COPY; signalbox snapshots extract $COPY --into out`)
	d.same("$SRC", "out")
	d.exits(cli.ExitFailed, `signalbox snapshots prune $COPY`, "read-only")
}

func TestPruneWithoutAServerRemovesOnlyWhatItMay(t *testing.T) {
	t.Parallel()
	d := newBackupDisk(t)
	d.now = d.now.AddDate(0, 0, -30)
	d.hourly("1", "22", "333", "4444")
	d.exits(0, `cp -a $COPY before; signalbox snapshots prune $COPY --trust-clock`, "for ever", "removed 0 snapshots")
	d.exits(0, `signalbox snapshots prune $COPY --keep-versions 1d --yes`, "--trust-clock", "removed 0 snapshots")
	d.exits(0, `signalbox snapshots prune $COPY --keep-versions 90m --dry-run`, "would remove 1 snapshot, and free 1 B in 1 file; 3 snapshots stay")
	d.exits(cli.ExitUsage, `signalbox snapshots prune $COPY --keep-versions 90m`, "--yes")
	d.exits(cli.ExitUsage, `signalbox snapshots prune $COPY --keep-deleted 1d --yes`, "--keep-versions")
	running := testkit.Must(d.backup.Import(t.Context()))
	d.exits(cli.ExitConflict, `signalbox snapshots prune $COPY --keep-versions 90m --yes`, "another run is writing")
	running.Close()
	d.same("before/.archive-control/history", "$COPY/.archive-control/history")
	d.exits(0, `signalbox snapshots prune $COPY --keep-versions 1d --trust-clock --yes`, "removed 3 snapshots, and freed 6 B in 3 files; 1 snapshot stays")

	d.now = time.Now().Add(time.Hour)
	d.hourly("55555")
	d.exits(cli.ExitConflict, `signalbox snapshots prune $COPY --keep-versions 1s --yes`, "the clock is behind")
}

func TestABackupIsVerifiedAndPrunedThroughTheServer(t *testing.T) {
	r := newPhotosRig(t)
	r.says("cat "+r.usb+"/HOW-TO-RESTORE.txt; echo mine > "+r.usb+"/HOW-TO-RESTORE.txt", "snapshots extract", "Without Signalbox")
	r.write("Photos/loose.jpg", "edited")
	r.says("signalbox folders run; signalbox folders list; cat "+r.usb+"/HOW-TO-RESTORE.txt", "HISTORY", " 16 B ", "mine")
	r.says("signalbox snapshots verify Photos", "every version is intact")
	r.says("signalbox snapshots prune Photos --dry-run", "daily ones for 3 months", "would remove 0 snapshots")
	r.says("signalbox folders update ./Photos --keep-versions 90d --yes && signalbox folders run && signalbox snapshots prune "+r.usb+"/*/Photos",
		"every version for 90 days")
	r.says("printf X | dd conv=notrunc of=$(find " + r.usb + " -path '*/history/*/loose.jpg')")
	r.says("signalbox snapshots verify Photos || echo failed", "lost: loose.jpg", "failed")
	r.write("Photos/loose.jpg", "edited again")
	r.says("signalbox folders run")
	r.awaits("signalbox snapshots prune Photos --keep-versions 1s --dry-run", "would remove 2 snapshots, and free 6 B")
	r.says("signalbox snapshots prune Photos --from "+r.usb+" --keep-versions 1s --yes; signalbox folders list; signalbox audit list", "freed 6 B", " 16 B ",
		"archive.snapshot.prune")
}

// BenchmarkBackupDisk has 30 snapshots, each of which has replaced one file in a hundred.
func BenchmarkBackupDisk(b *testing.B) {
	for _, files := range []int{200, 20_000, 200_000} {
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			d := newBackupDisk(b)
			for round := range 30 {
				for i := round; i < files; i += min(100, 1+100*round) {
					d.write(fmt.Sprintf("%d/%d", i/100, i), fmt.Sprintf("%d %01000d", round, i))
				}
				d.hourly(fmt.Sprint(round))
			}
			for _, step := range [][2]string{{"file", "extract $COPY cv.txt --as-of 90h --into one"}, {"extract", "extract $COPY --as-of 90h --into all"},
				{"verify", "verify $COPY"}, {"dry-run", "prune $COPY --keep-versions 1h --dry-run"}, {"prune", "prune $COPY --keep-versions 1h --yes"}} {
				began := time.Now()
				b.Log(d.exits(0, "signalbox snapshots "+step[1]+" > log; tail -1 log; times"))
				b.ReportMetric(time.Since(began).Seconds(), step[0]+"-s")
			}
		})
	}
}
