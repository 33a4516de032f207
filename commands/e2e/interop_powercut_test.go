//go:build interop

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
)

// onFileSystems runs a trial on ext4, and in `make trials` also on XFS.
func onFileSystems(t *testing.T, trial func(t *testing.T, kind string)) {
	t.Parallel()
	for _, kind := range []string{"ext4", "xfs"}[:sweep.Length(1, 2)] {
		t.Run(kind, func(t *testing.T) { trial(t, kind) })
	}
}

// TestInteropPowerCutLoop cuts the power of the server and of both daemons at random instants, while agents report and execute
// commands and folders are copied, moved and cancelled. The agents' own ledger and the files on the disks judge the outcome.
func TestInteropPowerCutLoop(t *testing.T) {
	onFileSystems(t, func(t *testing.T, kind string) {
		w := newCutWorld(t, cutBinary(t), kind)
		ctx, cancel := context.WithCancel(t.Context())
		led := newLedger()
		var clients, drivers sync.WaitGroup
		defer func() {
			w.enough.Store(true)
			cancel()
			drivers.Wait()
			clients.Wait()
		}()
		w.control.runAgents(ctx, 2, led, &clients, &drivers)
		cuts := sweep.Length(6, 50)
		g := rand.New(rand.NewPCG(rand.Uint64(), 0))
		for n := range cuts {
			w.startJobs(ctx, g, &drivers)
			<-time.After(rand.N(600 * time.Millisecond))
			m := []cutMachine{w.target, w.source, w.server}[n%3]
			m.cut()
			w.oneCopyAtLeast()
			m.start()
		}
		led.stopIssuing()
		w.enough.Store(true)
		drivers.Wait()
		w.settle()
		w.settleEvictions()
		w.control.settle()
		cancel()
		clients.Wait()
		for _, m := range []cutMachine{w.target, w.source, w.server} {
			m.cut()
		}
		t.Logf("%d cuts, %d jobs, %s", cuts, w.started.Load(), led)
		w.check()
		w.emptyTrash()
		w.control.checkOffline()
		checkLedger(t, filepath.Join(w.control.dir, "signalbox.db"), led)
		w.control.start()
		w.noneFailed()
	})
}

// startJobs starts a move and a copy. In every other round, the target has most files of the move already, and has not synced them.
func (w *cutWorld) startJobs(ctx context.Context, g *rand.Rand, drivers *sync.WaitGroup) {
	seeded := len(w.cases)%4 == 0
	cases := []*archiveCase{w.newCase(g), w.newCase(g)}
	w.source.disks[0].Sync()
	if move := cases[0]; seeded && len(move.files) > 1 {
		w.rsync(w.nas.path("content", move.name), w.vault, "-a")
		testkit.NoError(w.t, os.Remove(w.vault.path("content", move.name+"/part 0")))
		move.seeded = true
	}
	limited, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for _, c := range cases {
		if !w.begin(limited, c) {
			w.t.Fatalf("the job for %s does not start\n%s", c.name, w.must("status"))
		}
		if c.cancels {
			drivers.Go(func() { w.follow(ctx, c) })
		}
	}
}

// noneFailed allows a job to fail only if a cut may have taken the files that rsync had left unsynced.
func (w *cutWorld) noneFailed() {
	for _, c := range w.cases {
		if c.state == "manual" || c.state == "failed" && !c.seeded {
			w.t.Errorf("%s is %s:\n%s", c.name, c.state, w.must("jobs explain "+c.job))
		}
	}
	for _, e := range w.evictions("") {
		if _, err := os.Stat(w.nas.path("content", e.Title)); e.State == "failed" || e.State == "completed" && err == nil {
			w.t.Errorf("%s is still at the source:\n%s", e.Title, w.must("jobs explain "+e.ID))
		}
	}
}

func TestInteropPowerCutAfterAMove(t *testing.T) {
	onFileSystems(t, func(t *testing.T, kind string) {
		w := newCutWorld(t, cutBinary(t), kind)
		w.folder("first") // a daemon's first job syncs its whole disks
		w.transfer("first")
		original := w.folder("photos")
		w.rsync(original, w.vault, "-a")
		before := w.targetContent.BytesRead()
		w.must("jobs refresh nas photos vault --evict-after --retention 0s --keep-free 1MiB --yes")
		eviction := w.awaitEviction("photos", "completed")
		read := w.targetContent.BytesRead() - before
		t.Logf("the device read %d bytes for a folder of %d", read, cutFiles*cutFileBytes)
		if read < cutFiles*cutFileBytes {
			t.Error("the copy was not read from the disk")
		}
		w.target.cut()
		w.source.cut()
		w.intact(original, w.vault)
		w.emptyTrash()
		if shown := w.must("jobs show " + eviction.ID); !strings.Contains(shown, "from disk yes") || strings.Contains(shown, "Warning") {
			t.Errorf("the evidence does not say that the disk was read:\n%s", shown)
		}
	})
}

func TestInteropPowerCutZeroedBlock(t *testing.T) {
	onFileSystems(t, func(t *testing.T, kind string) {
		w := newCutWorld(t, cutBinary(t), kind)
		original := w.folder("photos")
		job := w.transfer("photos")
		w.targetContent.ZeroBlock(testkit.Must(os.ReadFile(w.vault.path("content", "photos/3"))))
		w.must("jobs evict " + job + " --retention 0s --yes")
		eviction := w.awaitEviction("photos", "completed", "failed")
		w.intact(original, w.nas)
		w.control.prints("photos/3", "jobs", "explain", eviction.ID)
	})
}

var callsItDamage = regexp.MustCompile(`(?i)damaged|corrupt|restore a backup|last copy|READ_ERROR|INTEGRITY`)

func TestInteropPowerCutOfTheContentDisk(t *testing.T) {
	onFileSystems(t, func(t *testing.T, kind string) {
		w := newCutWorld(t, cutBinary(t), kind)
		original := w.folder("photos")
		eviction := w.pendingPurge("photos", w.transfer("photos"))
		w.targetContent.Cut()
		w.nas.start()
		var said string
		testkit.Within(testkit.Timeout, func() bool {
			pause(t.Context())
			said = w.must("jobs explain " + eviction)
			return strings.Contains(said, "input/output error")
		})
		status, _ := w.run("status")
		said += status
		t.Log(said)
		if callsItDamage.MatchString(said) || !strings.Contains(said, "(unavailable)") {
			t.Fatal("the disk is not reported as gone")
		}
		w.targetContent.Remount()
		w.settleEvictions()
		w.awaitEviction("photos", "completed")
		w.intact(original, w.vault)
	})
}

func TestInteropPowerCutOfTheDatabaseDisk(t *testing.T) {
	onFileSystems(t, func(t *testing.T, kind string) {
		w := newCutWorld(t, cutBinary(t), kind)
		w.control.mint("survivor")
		api := w.control.target().API // its connection outlives the socket's name
		w.target.disks[1].Cut()
		testkit.NoError(t, api(t.Context(), "POST", "/daemons/"+w.vault.id()+"/inventory", nil, map[string]any{"scope": "resources"}, nil))
		endsWithoutBlame(t, w.vault.cmd, w.vault.log)
		w.server.disks[0].Cut()
		if api(t.Context(), "POST", "/daemons/"+w.nas.id()+"/inventory", nil, map[string]any{"scope": "resources"}, nil) == nil {
			t.Error("a write without a disk was acknowledged")
		}
		endsWithoutBlame(t, w.control.cmd, w.control.log)
		w.server.disks[0].Remount()
		w.target.disks[1].Remount()
		w.control.start()
		w.vault.start()
		w.control.prints("survivor", "agents", "list")
	})
}

// endsWithoutBlame waits for the end of a process whose database has lost its disk.
func endsWithoutBlame(t *testing.T, cmd *exec.Cmd, log *os.File) {
	t.Helper()
	limit := time.AfterFunc(testkit.Timeout, func() { _ = cmd.Process.Kill() })
	_ = cmd.Wait()
	said := tail(testkit.Must(os.ReadFile(log.Name())), 700)
	t.Logf("%s", said)
	if !limit.Stop() || callsItDamage.Match(said) {
		t.Errorf("%s does not end, or calls its database damaged", cmd.Args[1])
	}
}

// TestInteropPowerCutInAFirstStart cuts a start on an empty disk, and the first one after a restore.
func TestInteropPowerCutInAFirstStart(t *testing.T) {
	onFileSystems(t, func(t *testing.T, kind string) {
		for round := range sweep.Length(2, 10) {
			for _, restored := range []bool{false, true} {
				t.Run(fmt.Sprintf("server %d restored %t", round, restored), func(t *testing.T) { cutFirstStart(t, kind, round, restored) })
			}
			t.Run(fmt.Sprint("daemon ", round), func(t *testing.T) { cutFirstDaemonStart(t, kind, round) })
		}
	})
}

func cutFirstStart(t *testing.T, kind string, round int, restored bool) {
	p := newProcess(t, cutBinary(t))
	m := p.onOwnDisk(kind)
	if restored {
		p.start()
		p.mint("survivor")
		backup := filepath.Join(t.TempDir(), "backup.db")
		testkit.NoError(t, p.target().API(t.Context(), "POST", "/backup", nil, map[string]string{"path": backup}, nil))
		p.stop()
		p.prints("", "restore", backup, "--yes")
	}
	p.launch()
	awaitFirstWrite(t, p.dir, round)
	m.cut()
	p.forgetReady()
	p.checkOffline()
	if restored {
		p.start()
		p.prints("survivor", "agents", "list")
	}
}

func cutFirstDaemonStart(t *testing.T, kind string, round int) {
	p := newProcess(t, cutBinary(t))
	p.start()
	d, m := daemonOnDisks(p, p.binary, "nas", kind, "outbox")
	d.cmd = exec.Command(d.binary, "daemon", "run", "--config", d.config)
	d.cmd.Env = []string{}
	testkit.NoError(t, d.cmd.Start())
	awaitFirstWrite(t, d.path("state", ""), round)
	m.cut()
	d.start()
}

// awaitFirstWrite returns when SQLite has switched the database to a write-ahead log: the removal of its rollback journal is not
// durable yet. Odd rounds go on to a random later instant.
func awaitFirstWrite(t *testing.T, dir string, round int) {
	for deadline := time.Now().Add(testkit.Timeout); ; runtime.Gosched() {
		if logs, _ := filepath.Glob(filepath.Join(dir, "*.db-wal")); len(logs) > 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("no database is opened")
		}
	}
	if round%2 == 1 {
		<-time.After(rand.N(300 * time.Millisecond))
	}
}
