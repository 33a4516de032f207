//go:build linux

package work_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// BenchmarkStreamBesideRsync moves the same files by TRANSFER and by rsync, in turns, within TMPDIR. docs/dev/benchmarks.md
// explains the figures.
func BenchmarkStreamBesideRsync(b *testing.B) {
	if _, err := exec.LookPath("rsync"); err != nil {
		b.Skip("rsync is not installed")
	}
	for _, c := range []struct {
		name         string
		way          pb.RouteWay
		files, bytes int
	}{
		{"4x64MiB", targetDials, 4, 64 << 20},
		{"4x512MiB", targetDials, 4, 512 << 20},
		{"10000x4KiB", targetDials, 10_000, 4 << 10},
		{"100000x4KiB", targetDials, 100_000, 4 << 10},
		{"relayed-4x64MiB", relayed, 4, 64 << 20},
	} {
		b.Run(c.name, func(b *testing.B) {
			r := newRigIn(b, b.TempDir())
			content := torrenttest.Bytes(1, c.bytes)
			for i := range c.files {
				r.src.put(fmt.Sprintf("bench/%03d/%d", i/1000, i), content, 0o644)
			}
			r.start()
			r.transfer("bench")
			defer r.openDatabases(true)()
			besideRsync(b, r.over(c.way), int64(c.files)*int64(c.bytes))
		})
	}
}

// cost is what runs have taken, at both ends together.
type cost struct{ wall, processor time.Duration }

func (c *cost) add(run func()) {
	processor := func() (sum time.Duration) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var u syscall.Rusage
			_ = syscall.Getrusage(who, &u)
			sum += time.Duration(u.Utime.Nano() + u.Stime.Nano())
		}
		return sum
	}
	unix.Sync() // nobody pays for what the run before has left to write
	start, before := time.Now(), processor()
	run()
	c.wall, c.processor = c.wall+time.Since(start), c.processor+processor()-before
}

func besideRsync(b *testing.B, s *streams, bytes int64) {
	var stream, plain, flushed cost
	var before, after runtime.MemStats
	byRsync := func(c *cost, flags ...string) func() {
		return func() {
			copied := filepath.Join(s.dst.dir, "rsync")
			c.add(func() { rsync(b, s.src.at("content", "bench"), copied, flags...) })
			must(b, os.RemoveAll(copied))
		}
	}
	runs := []func(){byRsync(&plain), func() {
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&before)
		stream.add(func() { must(b, s.fetch(b.Context())) })
		runtime.ReadMemStats(&after)
		must(b, s.dst.worker.Close(b.Context(), s.job(s.dst)))
	}}
	var fs unix.Statfs_t
	must(b, unix.Statfs(s.dst.dir, &fs))
	if fs.Type != unix.TMPFS_MAGIC { // where a flush costs something
		runs = append(runs, byRsync(&flushed, "--fsync"))
	}
	round := func() {
		for _, run := range runs {
			run()
		}
		slices.Reverse(runs)
	}
	// Whoever is first pays for memory that was never touched, most of all in a virtual machine.
	round()
	stream, plain, flushed = cost{}, cost{}, cost{}
	for b.Loop() {
		round()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(bytes)*float64(b.N)/1e6/stream.wall.Seconds(), "stream-MB/s")
	b.ReportMetric(plain.wall.Seconds()/stream.wall.Seconds(), "stream/rsync")
	if flushed.wall > 0 {
		b.ReportMetric(flushed.wall.Seconds()/stream.wall.Seconds(), "stream/rsync-fsync")
	}
	b.ReportMetric(stream.processor.Seconds()/float64(b.N), "stream-cpu-s")
	b.ReportMetric(plain.processor.Seconds()/float64(b.N), "rsync-cpu-s")
	b.ReportMetric(float64(after.TotalAlloc-before.TotalAlloc)/(1<<20), "allocated-MiB")
}

// rsync pulls a directory from an rsync daemon on loopback. The daemon is started as inetd would, on the accepted socket.
func rsync(b *testing.B, from, to string, flags ...string) {
	config := to + ".conf"
	text := "use chroot = no\nreverse lookup = no\nlog file = " + to + ".log\n[m]\npath = " + from + "\n"
	if os.Geteuid() == 0 {
		text += "uid = 0\ngid = 0\n"
	}
	must(b, os.WriteFile(config, []byte(text), 0o600))
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(b, err)
	defer listener.Close()
	must(b, listener.SetDeadline(time.Now().Add(time.Minute)))
	port := strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
	client := exec.CommandContext(b.Context(), "rsync", append(flags, "--recursive", "--whole-file", "rsync://127.0.0.1:"+port+"/m/", to)...)
	client.Stderr = os.Stderr
	must(b, client.Start())
	conn, err := listener.AcceptTCP()
	must(b, err)
	socket, err := conn.File()
	must(b, err)
	server := exec.CommandContext(b.Context(), "rsync", "--daemon", "--config", config)
	server.Stdin = socket
	must(b, server.Start())
	_, _ = socket.Close(), conn.Close()
	must(b, client.Wait())
	must(b, server.Wait())
}
