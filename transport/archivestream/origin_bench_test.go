package archivestream

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot"
)

const sourceVariable = "SIGNALBOX_BENCHMARK_SOURCE"

// benchNode is one end of a route on loopback. Both processes derive the same keys.
func benchNode(side pb.ParticipantRole, address string, origin func() snapshot.Origin) (*Node, *pb.Route) {
	key := func(side pb.ParticipantRole) ed25519.PrivateKey {
		return ed25519.NewKeyFromSeed(slices.Repeat([]byte{byte(side)}, ed25519.SeedSize))
	}
	end := func(side pb.ParticipantRole) *pb.RouteEndpoint {
		peer := &pb.PeerEndpoint{PublicKey: hex.EncodeToString(key(side).Public().(ed25519.PublicKey)), Addresses: []string{address}}
		return &pb.RouteEndpoint{Endpoint: &pb.RouteEndpoint_Peer{Peer: peer}}
	}
	route := &pb.Route{RouteId: "route", Source: end(source), Target: end(target)}
	return testkit.Must(New(Options{Key: key(side),
		Route: func(context.Context, string) (*pb.Route, pb.ParticipantRole, error) { return route, side, nil },
		Origin: func(context.Context, string, string) (snapshot.Origin, func(), error) {
			return origin(), func() {}, nil
		},
	})), route
}

// usage is what a process and the programs that it has waited for have used so far.
type usage struct{ Seconds, PeakMiB float64 }

func ownUsage() (u usage) {
	for _, who := range []int{syscall.RUSAGE_CHILDREN, syscall.RUSAGE_SELF} {
		var r syscall.Rusage
		_ = syscall.Getrusage(who, &r)
		u.Seconds, u.PeakMiB = u.Seconds+time.Duration(r.Utime.Nano()+r.Stime.Nano()).Seconds(), float64(r.Maxrss)/1024
	}
	return u
}

// memoryLimit makes the collector work harder near the 256 MiB that a process may have.
const memoryLimit = 230 << 20

// BenchmarkSourceProcess is the source's process of the next two. It scans or reports its usage for each line of its input.
func BenchmarkSourceProcess(b *testing.B) {
	dir := os.Getenv(sourceVariable)
	if dir == "" {
		b.Skip("other benchmarks start it")
	}
	debug.SetMemoryLimit(memoryLimit)
	var scan atomic.Pointer[snapshot.Scan]
	listener, replies := testkit.Must(net.Listen("tcp", "127.0.0.1:0")), json.NewEncoder(os.NewFile(3, "replies"))
	node, _ := benchNode(source, "", func() snapshot.Origin { return scan.Load() })
	go func() { _ = node.Serve(b.Context(), listener) }()
	must(b, replies.Encode(listener.Addr().String()))
	src := snapshot.NewSource(beneathtest.Open(b, dir), beneathtest.Open(b, b.TempDir()))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if lines.Text() == "usage" {
			must(b, replies.Encode(ownUsage()))
			continue
		}
		scan.Store(nil)
		scan.Store(testkit.Must(src.Scan(b.Context(), snapshot.ScanOptions{})))
		must(b, replies.Encode(scan.Load().State))
	}
}

// twoProcesses backs a directory up from a process of its own into this one, over TLS.
type twoProcesses struct {
	b        *testing.B
	requests io.Writer
	replies  *json.Decoder
	node     *Node
	route    *pb.Route
	backup   *snapshot.Backup
	newest   *snapshot.Snapshot
}

func startSource(b *testing.B, dir string) *twoProcesses {
	replies, theirs, err := os.Pipe()
	must(b, err)
	cmd := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=SourceProcess", "-test.benchtime=1x", "-test.timeout=0")
	cmd.Env, cmd.ExtraFiles, cmd.Stderr = append(os.Environ(), sourceVariable+"="+dir), []*os.File{theirs}, os.Stderr
	requests := testkit.Must(cmd.StdinPipe())
	must(b, cmd.Start(), theirs.Close())
	b.Cleanup(func() { must(b, requests.Close(), cmd.Wait(), replies.Close()) })
	p := &twoProcesses{b: b, requests: requests, replies: json.NewDecoder(replies), backup: &snapshot.Backup{Root: beneathtest.Open(b, b.TempDir())}}
	var address string
	must(b, p.replies.Decode(&address))
	node, route := benchNode(target, address, nil)
	p.node, p.route = node, route
	return p
}

func ask[T any](p *twoProcesses, request string) (reply T) {
	testkit.Must(fmt.Fprintln(p.requests, request))
	must(p.b, p.replies.Decode(&reply))
	return reply
}

// seconds is the processor time of both processes during do.
func (p *twoProcesses) seconds(do func()) float64 {
	used := func() float64 { return ownUsage().Seconds + ask[usage](p, "usage").Seconds }
	before := used()
	do()
	return used() - before
}

func (p *twoProcesses) run() {
	origin := p.node.Origin(p.route, []pb.RouteWay{pb.RouteWay_ROUTE_WAY_TARGET_DIALS}, "run", nil)
	defer origin.Close()
	result := testkit.Must(p.backup.Take(p.b.Context(), ask[snapshot.State](p, "scan"), origin, snapshot.TakeOptions{}))
	if p.newest = result.Snapshot; !result.Safe() || len(result.NotShown) > 0 {
		p.b.Fatalf("%+v", result)
	}
}

func (p *twoProcesses) extract(dir string) {
	reader, into := snapshot.NewReader(p.backup.Root, ""), testkit.Must(beneath.Open(dir, beneath.Options{}))
	defer into.Close()
	defer reader.Close()
	if failed := testkit.Must(snapshot.Extract(p.b.Context(), reader, snapshot.RestoreOptions{Tree: p.newest.Tree}, into)); len(failed) > 0 {
		p.b.Fatal(failed)
	}
}

// program backs up a directory. A step that is nil is not measured.
type program struct {
	name    string
	backUp  func(run int)
	list    func() // every file of the last run
	restore func(into string)
}

func programs(b *testing.B, p *twoProcesses, src string) []program {
	run := func(name string, args ...string) {
		if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
			b.Fatalf("%s %q: %v\n%s", name, args, err, out)
		}
	}
	mirror, linked, archive := b.TempDir(), b.TempDir(), ""
	local := snapshot.NewSource(beneathtest.Open(b, src), beneathtest.Open(b, b.TempDir()))
	localBackup := &snapshot.Backup{Root: beneathtest.Open(b, b.TempDir())}
	all := []program{{"signalbox", func(int) { p.run() }, func() {
		must(b, snapshot.NewReader(p.backup.Root, "").Diff(b.Context(), snapshot.Hash{}, p.newest.Tree, func(c snapshot.Change) error {
			_, err := fmt.Fprintln(io.Discard, c.Path, c.Is.Size, c.Is.Mtime())
			return err
		}))
	}, p.extract}, {name: "one-process", backUp: func(int) {
		scan := testkit.Must(local.Scan(b.Context(), snapshot.ScanOptions{}))
		if result := testkit.Must(localBackup.Take(b.Context(), scan.State, scan, snapshot.TakeOptions{})); !result.Safe() {
			b.Fatalf("%+v", result)
		}
	}}, {
		name:    "rsync",
		backUp:  func(int) { run("rsync", "-a", "--delete", src+"/", mirror) },
		restore: func(into string) { run("rsync", "-a", mirror+"/", into) },
	}, {name: "link-dest", backUp: func(n int) {
		run("rsync", "-a", fmt.Sprintf("--link-dest=%s/%d", linked, n-1), src+"/", fmt.Sprintf("%s/%d", linked, n))
	}}}
	for _, name := range []string{"RESTIC_REPOSITORY", "RESTIC_CACHE_DIR", "RESTIC_PASSWORD", "BORG_REPO", "BORG_BASE_DIR"} {
		b.Setenv(name, b.TempDir())
	}
	if _, err := exec.LookPath("restic"); err == nil {
		run("restic", "init")
		all = append(all, program{"restic", func(int) { run("restic", "backup", "-q", src) }, func() { run("restic", "ls", "-l", "latest") },
			func(into string) { run("restic", "restore", "-q", "latest", "--target", into) }})
	}
	if _, err := exec.LookPath("borg"); err == nil {
		run("borg", "init", "--encryption=none")
		all = append(all, program{"borg", func(n int) {
			archive = fmt.Sprint("::", n)
			run("borg", "create", archive, src)
		}, func() { run("borg", "list", archive) }, func(into string) { run("env", "-C", into, "borg", "extract", archive) }})
	}
	return all
}

func smallFile(dir string, i, perDir int) string {
	return fmt.Sprintf("%s/top/d%d/d%d/file-%07d.txt", dir, i/perDir/20, i/perDir, i)
}

func writeRandomly(b *testing.B, random *rand.ChaCha8, path string, size uint64) {
	data := make([]byte, size)
	testkit.Must(random.Read(data))
	must(b, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o644))
}

// BenchmarkSnapshotsBesidePeers is the processor time of a first backup, of one after an edit, of a listing and of a restore, beside
// rsync, and restic and Borg if they are installed. Those work on local disks, as Signalbox does in the row one-process. It runs once.
func BenchmarkSnapshotsBesidePeers(b *testing.B) {
	for _, c := range []struct {
		name                 string
		small, perDir, large int
	}{{"2000", 2000, 50, 0}, {"20000", 20_000, 50, 0}, {"200000", 200_000, 50, 0}, {"nested+400MB", 20_000, 50, 4}, {"flat+400MB", 20_000, 20_000, 4}} {
		b.Run(c.name, func(b *testing.B) {
			src, random := b.TempDir(), rand.NewChaCha8([32]byte{})
			for i := range c.small {
				writeRandomly(b, random, smallFile(src, i, c.perDir), 1024+random.Uint64()%7168)
			}
			for i := range c.large {
				writeRandomly(b, random, fmt.Sprintf("%s/large-%d", src, i), 100e6)
			}
			p := startSource(b, src)
			for _, prog := range programs(b, p, src) {
				measure := func(step string, runs int, do func()) {
					syscall.Sync()
					must(b, exec.Command("tar", "-cf", "/dev/zero", "-C", src, ".").Run()) // every program finds the source in the cache
					b.ReportMetric(p.seconds(do)/float64(runs), step+"-"+prog.name+"-s")
				}
				measure("first", 1, func() { prog.backUp(0) })
				const edits = 3
				measure("edit", edits, func() {
					for n := range edits {
						must(b, os.WriteFile(smallFile(src, 7, c.perDir), []byte(strings.Repeat(prog.name, n+1)), 0))
						prog.backUp(1 + n)
					}
				})
				if prog.list != nil {
					measure("list", 1, prog.list)
				}
				if prog.restore != nil {
					measure("restore", 1, func() { prog.restore(b.TempDir()) })
				}
			}
		})
	}
}

// BenchmarkSnapshotMemory is the peak of resident memory in either process, up to each step of the life of a million files. Each case
// needs a run of its own.
func BenchmarkSnapshotMemory(b *testing.B) {
	const files = 1_000_000
	for name, perDir := range map[string]int{"nested": 50, "flat": files} {
		b.Run(name, func(b *testing.B) {
			defer debug.SetMemoryLimit(debug.SetMemoryLimit(memoryLimit))
			src, random := b.TempDir(), rand.NewChaCha8([32]byte{})
			for i := range files {
				writeRandomly(b, random, smallFile(src, i, perDir), 16)
			}
			p := startSource(b, src)
			step := func(name string, do func()) {
				seconds := p.seconds(do)
				b.Logf("%-8s %6.1f s, source %3.0f MiB, destination %3.0f MiB", name, seconds, ask[usage](p, "usage").PeakMiB, ownUsage().PeakMiB)
			}
			step("first", p.run)
			writeRandomly(b, random, smallFile(src, 7, perDir), 20)
			step("edit", p.run)
			must(b, os.Rename(src+"/top", src+"/renamed"))
			step("rename", p.run)
			step("expire", func() { testkit.Must(p.backup.Expire(b.Context(), snapshot.Retention{Versions: time.Nanosecond})) })
			step("scrub", func() { testkit.Must(p.backup.Scrub(b.Context())) })
			step("extract", func() { p.extract(b.TempDir()) })
		})
	}
}
