//go:build interop && linux

package e2e

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// BenchmarkFolderBesideRsync is the CPU time of the server and both daemons for a policy's first copy of a folder, and for one
// changed file, over that of rsync on loopback. The first copy's baseline includes sha256sum at both ends. It runs once.
func BenchmarkFolderBesideRsync(b *testing.B) {
	binary := benchBinary(b)
	for _, c := range []struct {
		name        string
		files, size int
	}{{"2000-small", 2000, 4 << 10}, {"20000-small", 20_000, 4 << 10}, {"2GiB", 8, 256 << 20}, {"200000-small", 200_000, 100}} {
		b.Run(c.name, func(b *testing.B) {
			f := newFolderBench(b, binary)
			f.fill(0, c.files, c.size)
			f.change("first")
			baseline := f.rsync() + f.sums(f.from.path("content", "photos")) + f.sums(f.mirror)
			first, _ := f.measure(func() { f.run("policies", "enable", "keep", "--yes") })
			b.ReportMetric(first, "first-s")
			b.ReportMetric(first/baseline, "first/baseline")

			f.measure(func() { f.change("settle") }) // what the first copy has left to do is no cost of a change
			f.rsync()
			const changes = 3
			var changed, read, rsync float64
			written := f.serverWritten()
			for i := range changes {
				seconds, bytes := f.measure(func() { f.change(strings.Repeat("again", i+1)) })
				changed, read, rsync = changed+seconds, read+bytes, rsync+f.rsync()
			}
			b.ReportMetric(changed/changes, "change-s")
			b.ReportMetric(changed/rsync, "change/rsync")
			b.ReportMetric(read/changes/(1<<20), "change-MiB-read")
			b.ReportMetric((f.serverWritten()-written)/changes/1e6, "change-MB-written-by-server")
			b.ReportMetric(f.peak(), "peak-MiB")
		})
	}
}

// BenchmarkFolderOnDisks counts what the disks see of a folder of small files: the flushes of its first copy, and the directories that
// a routine check reads at the target when nothing has changed. Each daemon has one disk for its roots and one for its database.
// It needs root, and runs once.
func BenchmarkFolderOnDisks(b *testing.B) {
	binary := benchBinary(b)
	for _, files := range []int{2000, 20_000} {
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			disks := map[string]*beneathtest.Disk{}
			f := newFolderBench(b, binary, func(d *daemonProcess, role string) {
				token := testkit.Must(os.ReadFile(filepath.Join(d.dir, "daemon.token")))
				disks[role] = beneathtest.NewDisk(b, "ext4", d.dir)
				disks[role+"-database"] = beneathtest.NewDisk(b, "ext4", d.path("state", ""))
				testkit.NoError(b, os.WriteFile(filepath.Join(d.dir, "daemon.token"), token, 0o600), os.Mkdir(d.path("content", ""), 0o755))
			})
			f.fill(0, files, 4<<10)
			before := map[string]int64{}
			for name, d := range disks {
				d.Sync()
				before[name] = d.Flushes()
			}
			f.measure(func() { f.run("policies", "enable", "keep", "--yes") })
			for name, d := range disks {
				b.ReportMetric(float64(d.Flushes()-before[name]), name+"-flushes")
			}
			check := func() { f.run("policies", "show", "keep", "--rescan") }
			check()
			b.ReportMetric(float64(f.directoriesOpened(f.to.path("content", "photos"), check)), "idle-target-opens")
		})
	}
}

// directoriesOpened counts the opens of a directory and of those directly in it.
func (f *folderBench) directoriesOpened(dir string, during func()) (opens int) {
	fd := testkit.Must(unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC))
	defer unix.Close(fd)
	testkit.Must(unix.InotifyAddWatch(fd, dir, unix.IN_OPEN))
	during()
	buf := make([]byte, 1<<20)
	n, _ := unix.Read(fd, buf) // EAGAIN: there were none
	for at := 0; at < n; opens++ {
		at += unix.SizeofInotifyEvent + int(binary.NativeEndian.Uint32(buf[at+12:]))
	}
	return opens
}

// benchBinary is the program that is measured. SIGNALBOX_BENCH_BINARY names another, such as an earlier build.
func benchBinary(b *testing.B) string {
	if other := os.Getenv("SIGNALBOX_BENCH_BINARY"); other != "" {
		return other
	}
	return buildBinary(b)
}

// BenchmarkMemoryOfALargeFolder is the resident memory of the largest process while a policy adopts a copy that rsync has made,
// brings the last 50,000 files, scrubs the folder and evicts it. It runs once.
func BenchmarkMemoryOfALargeFolder(b *testing.B) {
	binary := buildBinary(b)
	for _, files := range []int{250_000, 1_000_000} {
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			f := newFolderBench(b, binary)
			seeded := files - 50_000
			f.fill(0, seeded, 100)
			f.must(exec.Command("rsync", "-a", f.from.path("content", "photos"), f.to.path("content", "")).Run())
			f.run("policies", "enable", "keep", "--yes")
			f.await(f.policyMet)
			b.ReportMetric(f.peak(), "adoption-MiB")
			growth, _ := f.measure(func() { f.fill(seeded, files, 100) })
			b.ReportMetric(growth, "growth-s")
			b.ReportMetric(f.peak(), "growth-MiB")
			f.run("copies", "scrub", "photos", "--watch")
			b.ReportMetric(f.peak(), "scrub-MiB")
			f.run("policies", "update", "keep", "--evict", "--retention", "0s", "--enable", "--yes")
			f.await(func() bool {
				_, err := os.Stat(f.from.path("content", "photos"))
				return os.IsNotExist(err) && f.jobs()[0].State == "completed" && f.policyMet()
			})
			b.ReportMetric(f.peak(), "peak-MiB")
		})
	}
}

type folderBench struct {
	libraries
	from, to *daemonProcess
	mirror   string
}

func newFolderBench(b *testing.B, binary string, prepare ...func(d *daemonProcess, role string)) *folderBench {
	f := &folderBench{libraries: libraries{b: b, control: newProcess(b, binary)}, mirror: b.TempDir()}
	f.control.start()
	f.from, f.to = bareMachine(b, f.control, "nas"), bareMachine(b, f.control, "vault")
	for _, change := range prepare {
		change(f.from, "source")
		change(f.to, "target")
	}
	for _, d := range []*daemonProcess{f.from, f.to} {
		d.setUp(f.control, nil, "--listen", "127.0.0.1:"+freeLoopbackPort(b))
		d.start()
	}
	f.pids = map[string][]int{"server": {f.control.cmd.Process.Pid}, "source": {f.from.cmd.Process.Pid}, "target": {f.to.cmd.Process.Pid}}
	f.run("policies", "create", "keep", "--from", "nas", "--all", "--copies", "1", "--on", "vault", "--refresh", "--keep-free", "1MiB")
	return f
}

func freeLoopbackPort(b *testing.B) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}

func (f *folderBench) fill(from, to, size int) {
	for i := from; i < to; i++ {
		name := f.from.path("content", fmt.Sprintf("photos/%03d/%06d.jpg", i/200, i))
		f.must(os.MkdirAll(filepath.Dir(name), 0o755))
		out, err := os.Create(name)
		f.must(err)
		_, err = io.CopyN(out, rand.Reader, int64(size))
		f.must(err)
		f.must(out.Close())
	}
}

func (f *folderBench) change(text string) {
	f.must(os.WriteFile(f.from.path("content", "photos/note"), []byte(text), 0o644))
}

// measure returns the CPU seconds until the policy is met again, and the bytes that the daemons have read from any file or socket.
func (f *folderBench) measure(cause func()) (seconds, read float64) {
	before, readBefore, jobs := f.cpu(), f.procSum("io", "rchar:"), len(f.jobs())
	cause()
	f.run("inventory", "resources", "nas", "--rescan")
	f.await(func() bool {
		now := f.jobs()
		return len(now) > jobs && now[0].State == "completed" && f.policyMet()
	})
	<-time.After(3 * time.Second) // the daemons remove the job's own files
	for who, ms := range f.cpu() {
		f.b.Logf("%s: %.2f s", who, (ms-before[who])/1000)
		seconds += (ms - before[who]) / 1000
	}
	return seconds, f.procSum("io", "rchar:") - readBefore
}

func (f *folderBench) await(done func() bool) {
	for deadline := time.Now().Add(2 * time.Hour); !done(); <-time.After(time.Second) {
		if time.Now().After(deadline) {
			f.b.Fatalf("%s", f.run("policies", "show", "keep"))
		}
	}
}

func (f *folderBench) policyMet() bool {
	var shown struct {
		Plan struct{ Counts map[string]int }
	}
	f.must(json.Unmarshal(f.run("policies", "show", "keep"), &shown))
	return shown.Plan.Counts["met"] == 1
}

func (f *folderBench) procField(pid int, file, key string) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	f.must(err)
	_, rest, _ := strings.Cut(string(text), key)
	n, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
	f.must(err)
	return n
}

func (f *folderBench) procSum(file, key string) float64 {
	return f.procField(f.from.cmd.Process.Pid, file, key) + f.procField(f.to.cmd.Process.Pid, file, key)
}

// serverWritten includes what the server writes to sockets.
func (f *folderBench) serverWritten() float64 {
	return f.procField(f.control.cmd.Process.Pid, "io", "wchar:")
}

// peak is the resident memory of the largest process.
func (f *folderBench) peak() (most float64) {
	for who, pids := range f.pids {
		mib := f.procField(pids[0], "status", "VmHWM:") / 1024
		f.b.Logf("%s: at most %.0f MiB", who, mib)
		most = max(most, mib)
	}
	return most
}

func cpuOf(commands ...*exec.Cmd) (seconds float64) {
	for _, c := range commands {
		seconds += (c.ProcessState.UserTime() + c.ProcessState.SystemTime()).Seconds()
	}
	return seconds
}

func (f *folderBench) sums(dir string) float64 {
	c := exec.Command("find", dir, "-type", "f", "-exec", "sha256sum", "{}", "+")
	f.must(c.Run())
	return cpuOf(c)
}

// rsync updates the mirror from a daemon that serves one connection.
func (f *folderBench) rsync() float64 {
	config := filepath.Join(f.b.TempDir(), "rsyncd.conf")
	f.must(os.WriteFile(config, fmt.Appendf(nil, "use chroot = no\nuid = %d\ngid = %d\nlog file = /dev/null\n[photos]\npath = %s\n", os.Getuid(), os.Getgid(),
		f.from.path("content", "photos")), 0o600))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	f.must(err)
	defer l.Close()
	client := exec.Command("rsync", "-a", "--fsync", "--delete", "rsync://"+l.Addr().String()+"/photos/", f.mirror)
	f.must(client.Start())
	conn, err := l.Accept()
	f.must(err)
	socket, err := conn.(*net.TCPConn).File()
	f.must(err)
	server := exec.Command("rsync", "--daemon", "--config", config)
	server.Stdin = socket
	f.must(server.Start())
	f.must(socket.Close())
	f.must(conn.Close())
	f.must(client.Wait())
	f.must(server.Wait())
	f.b.Logf("rsync: %.2f s", cpuOf(client, server))
	return cpuOf(client, server)
}
