//go:build interop

package e2e

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// BenchmarkJobInALibrary is the CPU time of one small job of a policy's first copy between two real clients, when each of them
// holds 2,000 torrents, over the same with 20. It runs once, whatever b.N says.
func BenchmarkJobInALibrary(b *testing.B) {
	binary := buildBinary(b)
	const qb, tr = clienttest.QBittorrent, clienttest.Transmission
	for _, c := range []struct{ kind, suite string }{{qb, clienttest.Installed}, {qb, clienttest.Debian13}, {tr, clienttest.Installed}, {tr, clienttest.Debian13}} {
		b.Run(c.kind+"-"+cmp.Or(c.suite, "installed"), func(b *testing.B) {
			small, large := newLibraries(b, binary, c.kind, c.suite, 20), newLibraries(b, binary, c.kind, c.suite, 2000)
			// Transmission reports a torrent as recently active for a minute after it was added.
			<-time.After(time.Minute)
			few, many := small.jobCost(), large.jobCost()
			for _, who := range []string{"server", "daemons", "clients"} {
				b.ReportMetric(few[who], who+"-ms-at-20")
				b.ReportMetric(many[who], who+"-ms-at-2000")
				b.ReportMetric(many[who]/few[who], who+"-2000/20")
			}
		})
	}
}

// libraries is a server with an enabled policy, a paused queue, and two machines whose clients seed different torrents.
type libraries struct {
	b       *testing.B
	control *process
	pids    map[string][]int
}

func newLibraries(b *testing.B, binary, kind, suite string, size int) *libraries {
	l := &libraries{b: b, control: newProcess(b, binary)}
	l.control.start()
	l.pids = map[string][]int{"server": {l.control.cmd.Process.Pid}}
	var other *daemonProcess
	for _, name := range []string{"nas", "vault"} {
		d := bareMachine(b, l.control, name)
		client := clienttest.Real(b, kind, clienttest.Options{Suite: suite, Downloads: d.path("content", "")})
		l.fill(client, name, size)
		password := filepath.Join(d.dir, "password")
		l.must(os.WriteFile(password, []byte(client.Password), 0o600))
		d.setUp(l.control, other, "--"+kind, client.URL, "--client-user", client.Username, "--client-password-file", password)
		d.start()
		l.pids["daemons"], l.pids["clients"], other = append(l.pids["daemons"], d.cmd.Process.Pid), append(l.pids["clients"], client.PID), d
	}
	l.run("routes", "create", "way", "--from", "nas", "--to", "vault", "--kind", "shared_directory", "--wait", "2m")
	l.run("batches", "pause", "--all")
	l.run("policies", "create", "keep", "--from", "nas", "--all", "--copies", "2", "--keep-free", "1MiB")
	l.run("policies", "enable", "keep", "--yes")
	return l
}

func (l *libraries) must(err error) {
	l.b.Helper()
	if err != nil {
		l.b.Fatal(err)
	}
}

func (l *libraries) run(args ...string) []byte {
	l.b.Helper()
	out, err := l.control.cli(args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		l.b.Fatalf("signalbox %v: %v\n%s%s", args, err, out, exit.Stderr)
	}
	l.must(err)
	return out
}

// fill has the client seed torrents of two files, each of another size.
func (l *libraries) fill(client *clienttest.Program, prefix string, size int) {
	var all [][]byte
	for i := range size {
		name := fmt.Sprintf("%s %04d", prefix, i)
		entries := []torrenttest.Entry{{Path: "film.mkv", Data: torrenttest.Bytes(byte(i), 20_000+i)}, {Path: "film.nfo", Data: []byte(name)}}
		torrenttest.Lay(l.b, filepath.Join(client.Downloads, name), entries)
		all = append(all, clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: name}, entries))
	}
	client.SeedMany(l.b, all)
}

// jobCost is in milliseconds, without what the processes use in as long a time with the queue paused.
func (l *libraries) jobCost() map[string]float64 {
	// A new policy lists all daemons a few times at growing intervals, which is no cost of a job. This puts the next time off.
	l.run("policies", "show", "keep", "--rescan")
	first := l.copies(2) // prove the paths, and fill what the daemons remember
	begun, before := time.Now(), l.cpu()
	jobs := l.copies(first+12) - first
	took, after := time.Since(begun), l.cpu()
	for end := time.Now().Add(took); time.Now().Before(end); <-time.After(time.Second) {
		l.jobs()
	}
	cost := l.cpu()
	for who, idle := range cost {
		l.b.Logf("%s: %.0f ms for %d jobs in %v, %.0f ms idle", who, after[who]-before[who], jobs, took.Round(time.Second), idle-after[who])
		cost[who] = (after[who] - before[who] - (idle - after[who])) / float64(jobs)
	}
	return cost
}

// copies lets the queue run until so many jobs have been made, and returns their number when all have completed.
func (l *libraries) copies(atLeast int) int {
	l.run("batches", "resume", "--all")
	for paused, deadline := false, time.Now().Add(10*time.Minute); ; <-time.After(time.Second) {
		jobs := l.jobs()
		open := slices.ContainsFunc(jobs, func(j struct{ State string }) bool { return j.State != "completed" })
		switch {
		case paused && !open:
			return len(jobs)
		case time.Now().After(deadline):
			l.b.Fatalf("jobs: %v\n%s", jobs, l.run("batches", "queue"))
		case !paused && len(jobs) >= atLeast:
			l.run("batches", "pause", "--all")
			paused = true
		}
	}
}

func (l *libraries) jobs() []struct{ State string } {
	var page struct{ Items []struct{ State string } }
	l.must(json.Unmarshal(l.run("jobs", "list"), &page))
	return page.Items
}

// cpu reads the CPU clock of each process, which is finer than the ticks in /proc.
func (l *libraries) cpu() map[string]float64 {
	used := map[string]float64{}
	for who, pids := range l.pids {
		for _, pid := range pids {
			const scheduled = 2 // with the complement of the pid, as clock_getcpuclockid(3) makes it
			var t unix.Timespec
			l.must(unix.ClockGettime(int32(^pid<<3|scheduled), &t))
			used[who] += float64(t.Nano()) / 1e6
		}
	}
	return used
}
