package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/commands/bench"
	"signalbox/transport/sim/agentclient"
	"signalbox/transport/sim/roomclient"
)

// The figures of the section Rooms of docs/dev/benchmarks.md.

// roomsProcess starts the binary and makes one room with a sender and so many receivers. Each of twins becomes another room of
// the same agents.
func roomsProcess(b *testing.B, receivers int, twins ...*bench.Room) (*process, *bench.Room) {
	b.Helper()
	p := newProcess(b, buildBinary(b))
	p.args = []string{"--server-max-payload-size=1MiB", "--log-level=warn"}
	p.start()
	b.Cleanup(p.stop)
	pool, err := (&bench.RoomOptions{Senders: 1, Rooms: 1, Receivers: receivers}).OpenPool(b.Context(), p.target())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(pool.HTTP.CloseIdleConnections)
	for _, twin := range twins {
		twin.Senders, twin.Receivers = pool.Rooms[0].Senders, pool.Rooms[0].Receivers
		if err := pool.MakeRoom(b.Context(), twin, "twin"); err != nil {
			b.Fatal(err)
		}
	}
	return p, pool.Rooms[0]
}

// say posts one message and returns when it was acknowledged.
func say(b *testing.B, r *bench.Room) { sayAs(b, r, r.Senders[0]) }

func sayAs(b *testing.B, r *bench.Room, from *roomclient.Config) {
	err := from.Do(b.Context(), http.MethodPost, "/agents/"+from.AgentID.String()+"/message",
		map[string]string{"room_id": r.ID, "content": "the build of the main branch is green again, and the release can go out"}, nil, nil)
	if err != nil {
		b.Error(err)
	}
}

// sayAll posts n messages, so many at once.
func sayAll(b *testing.B, r *bench.Room, n, posters int) {
	_ = bench.InParallel(b.Context(), n, posters, func(context.Context, int) error { say(b, r); return nil })
}

func median(times []time.Duration) time.Duration {
	slices.Sort(times)
	return times[len(times)/2]
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// BenchmarkServeRoomsFanOut is how long it takes from a post until all receivers have it, and how many deliveries a burst of
// posts makes a second, beside a program that does nothing but write the same bytes to as many sockets, one write for each.
// In the mixed burst the posts go to two rooms in turns, which is the worst case for storing them.
func BenchmarkServeRoomsFanOut(b *testing.B) {
	for _, receivers := range []int{1000, 5000} {
		b.Run(fmt.Sprint(receivers), func(b *testing.B) {
			const rounds, burst, posters = 15, 64, 16
			twin := &bench.Room{}
			p, room := roomsProcess(b, receivers, twin)
			served := openSinks(b, room, nil)
			raw := startRawWriter(b, receivers)
			sayAll(b, room, 2, 1)
			served.await(b, 2*receivers)
			size := served.size()
			var one, rawOne, bursts, rawBursts, acks []time.Duration
			var cpu time.Duration
			for range rounds {
				begun := time.Now()
				say(b, room)
				acks = append(acks, time.Since(begun))
				served.await(b, receivers)
				one = append(one, time.Since(begun))
				rawOne = append(rawOne, raw.write(1, size))
			}
			for range 3 {
				before := usageOf(b, p.cmd.Process.Pid).cpu
				begun := time.Now()
				sayAll(b, room, burst, posters)
				served.await(b, burst*receivers)
				bursts = append(bursts, time.Since(begun))
				cpu += usageOf(b, p.cmd.Process.Pid).cpu - before
				rawBursts = append(rawBursts, raw.write(burst, size))
			}
			begun := time.Now()
			_ = bench.InParallel(b.Context(), burst, posters, func(_ context.Context, i int) error {
				say(b, []*bench.Room{twin, room}[i%2])
				return nil
			})
			served.await(b, burst*receivers)
			b.ReportMetric(float64(median(rawBursts))/float64(time.Since(begun)), "mixed/raw")
			perSecond := func(n int, d time.Duration) float64 { return float64(n) / d.Seconds() }
			b.ReportMetric(millis(median(one)), "one_ms")
			b.ReportMetric(millis(median(acks)), "ack_ms")
			b.ReportMetric(millis(median(rawOne)), "raw_one_ms")
			b.ReportMetric(float64(median(rawOne))/float64(median(one)), "one/raw")
			b.ReportMetric(perSecond(burst*receivers, median(bursts)), "deliveries/s")
			b.ReportMetric(perSecond(burst*receivers, median(rawBursts)), "raw/s")
			b.ReportMetric(float64(median(rawBursts))/float64(median(bursts)), "burst/raw")
			b.ReportMetric(float64(cpu.Microseconds())/float64(3*burst*receivers), "server_cpu_us/delivery")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// BenchmarkServeRoomsIdle is what idle connections cost: memory for each, and the processor time of their pings or beats.
func BenchmarkServeRoomsIdle(b *testing.B) {
	measure := func(b *testing.B, n int, connect func(*bench.Room)) {
		p, room := roomsProcess(b, n)
		pid := p.cmd.Process.Pid
		before := usageOf(b, pid)
		connect(room)
		<-time.After(3 * time.Second) // connecting has garbage of its own
		connected := usageOf(b, pid)
		<-time.After(idleFor)
		idle := usageOf(b, pid)
		b.ReportMetric(float64(idle.rss-before.rss)/float64(n)/1024, "KiB/connection")
		b.ReportMetric(float64(idle.cpu-connected.cpu)/float64(idleFor), "cores_idle")
		b.ReportMetric(0, "ns/op")
	}
	b.Run("ws", func(b *testing.B) {
		measure(b, idlePeers, func(room *bench.Room) { openSinks(b, room, nil) })
	})
	b.Run("sse", func(b *testing.B) {
		measure(b, 1000, func(room *bench.Room) {
			streams := make([]*roomclient.Stream, len(room.Receivers))
			err := bench.InParallel(b.Context(), len(streams), 64, func(ctx context.Context, i int) (err error) {
				o := roomclient.Current(uuid.NewString())
				o.Scope, o.Protocol = "all", 7
				streams[i], err = roomclient.DialSSE(ctx, room.Receivers[i].Config, o)
				return err
			})
			if err != nil {
				b.Fatal(err)
			}
			b.Cleanup(func() {
				for _, s := range streams {
					s.Drop()
				}
			})
		})
	})
}

// BenchmarkServeRoomsResume has 1,000 agents come back at once, each 100 events behind.
func BenchmarkServeRoomsResume(b *testing.B) {
	const agents, behind, rounds = 1000, 100, 5
	p, room := roomsProcess(b, agents)
	sayAll(b, room, behind+50, 4)
	from := int64(50)
	var times []time.Duration
	var cpu time.Duration
	for range rounds {
		before := usageOf(b, p.cmd.Process.Pid).cpu
		begun := time.Now()
		s := openSinks(b, room, &from)
		s.await(b, agents*behind)
		times = append(times, time.Since(begun))
		cpu += usageOf(b, p.cmd.Process.Pid).cpu - before
		s.close()
	}
	b.ReportMetric(median(times).Seconds(), "seconds")
	b.ReportMetric(agents*behind/median(times).Seconds(), "deliveries/s")
	b.ReportMetric(float64(cpu.Microseconds())/rounds/agents, "server_cpu_us/agent")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkServeRoomsPosts is durable posts a second into a room of ten agents, nine of them connected: from one agent with so many
// requests at once, or from the nine in turns. The baselines run between its rounds: single appends of 4 KiB with a sync, and
// a program that for each request makes one such append and writes to nine sockets.
func BenchmarkServeRoomsPosts(b *testing.B) {
	for _, c := range []struct {
		name    string
		posters int
		turns   bool
	}{{"1", 1, false}, {"turns", 1, true}, {"10", 10, false}, {"100", 100, false}} {
		b.Run(c.name, func(b *testing.B) {
			const rounds, receivers = 4, 9
			p, room := roomsProcess(b, receivers)
			served := openSinks(b, room, nil)
			raw := startRawWriter(b, receivers)
			bare := *room.Senders[0]
			bare.Endpoint = raw.url
			acks := agentclient.NewHistogram()
			var mu sync.Mutex
			var turn int
			post := func() {
				sent := time.Now()
				if c.turns {
					turn++
					sayAs(b, room, room.Receivers[turn%receivers].Config)
				} else {
					say(b, room)
				}
				took := time.Since(sent)
				mu.Lock()
				defer mu.Unlock()
				_ = acks.RecordValue(max(took.Microseconds(), 1))
			}
			var posts, raws, syncs effort
			syncOnce := appendAndSync(b)
			for range rounds {
				posts.run(b, p.cmd.Process.Pid, time.Second, c.posters, post)
				raws.run(b, raw.pid, time.Second/2, 1, func() { sayAs(b, room, &bare) })
				syncs.run(b, os.Getpid(), time.Second/4, 1, syncOnce)
			}
			if c.turns {
				served.await(b, (receivers-1)*int(posts.n.Load()))
			} else {
				served.await(b, receivers*int(posts.n.Load()))
			}
			raw.sinks.await(b, receivers*int(raws.n.Load()))
			q := bench.QuantilesOf(acks)
			b.ReportMetric(posts.perSecond(), "posts/s")
			b.ReportMetric(q.P50, "ack_p50_ms")
			b.ReportMetric(q.P99, "ack_p99_ms")
			b.ReportMetric(posts.perSecond()/syncs.perSecond(), "posts/sync")
			b.ReportMetric(raws.perSecond()/syncs.perSecond(), "raw/sync")
			b.ReportMetric(posts.microsEach(), "server_cpu_us/post")
			b.ReportMetric(raws.microsEach(), "raw_cpu_us/post")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// effort adds up rounds of calls, and the processor time that a process spent on them.
type effort struct {
	n         atomic.Int64
	took, cpu time.Duration
}

func (t *effort) run(b *testing.B, pid int, d time.Duration, callers int, call func()) {
	before, begun := usageOf(b, pid).cpu, time.Now()
	_ = bench.InParallel(b.Context(), callers, callers, func(context.Context, int) error {
		for time.Since(begun) < d {
			call()
			t.n.Add(1)
		}
		return nil
	})
	t.took += time.Since(begun)
	t.cpu += usageOf(b, pid).cpu - before
}

func (t *effort) perSecond() float64  { return float64(t.n.Load()) / t.took.Seconds() }
func (t *effort) microsEach() float64 { return float64(t.cpu.Microseconds()) / float64(t.n.Load()) }

// appendAndSync returns a function that appends 4 KiB to a file and syncs it.
func appendAndSync(b *testing.B) func() {
	b.Helper()
	f, err := os.Create(filepath.Join(b.TempDir(), "sync"))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = f.Close() })
	block := make([]byte, 4<<10)
	return func() {
		_, err := f.Write(block)
		if err := errors.Join(err, fdatasync(f)); err != nil {
			b.Error(err)
		}
	}
}
