package scrub

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/backend/plain"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

const day = 24 * time.Hour

// rig is a scrubber over a directory backend, in a bubble whose time begins at midnight UTC.
type rig struct {
	*Scrubber
	t        *testing.T
	dir      string
	torrents string
	root     *beneath.Root // the scrubber's own, so that only its reads are counted
	backend  *plain.Backend
	db       *store.DB
	ack      *pb.CopyReportsAck
	stop     func()

	noDigests bool // as a torrent client
	dead      atomic.Bool
	reads     atomic.Int64

	mu      sync.Mutex
	hook    beneath.Hook
	reports map[string]*pb.CopyReport
}

func bubble(t *testing.T, test func(r *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, dir: t.TempDir(), torrents: t.TempDir(), reports: map[string]*pb.CopyReport{}, stop: func() {},
			ack: &pb.CopyReportsAck{ScrubAge: durationpb.New(90 * day)}}
		r.root = beneathtest.Open(t, r.dir, func(op beneath.Op, name string) error {
			if op == beneath.OpRead {
				r.reads.Add(1)
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.hook == nil {
				return nil
			}
			return r.hook(op, name)
		})
		var err error
		r.backend, err = plain.New(plain.Options{Roots: []plain.Root{{ID: "media", Dir: beneathtest.Open(t, r.dir)}}, Cache: hashcache.NewMemory(),
			Metainfo: beneathtest.Open(t, r.torrents), Clock: clock.System()})
		r.must(err)
		r.db, err = daemon.OpenDatabase(t.Context(), uuid.Nil, store.Options{Path: filepath.Join(t.TempDir(), "daemon.db"), Clock: clock.System()})
		r.must(err)
		defer func() {
			r.stop()
			r.must(r.db.Close())
		}()
		test(r)
	})
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) Root(string) (*beneath.Root, error) { return r.root, nil }
func (r *rig) ContentRoots() []string             { return []string{"media"} }

func (r *rig) ContentTree(ctx context.Context, id string, o backend.TreeOptions) (*backend.Tree, error) {
	tree, err := r.backend.ContentTree(ctx, id, o)
	if err == nil && r.noDigests {
		tree.Digest = nil
	}
	return tree, err
}

func (r *rig) Metainfo(ctx context.Context, id string) ([]byte, error) {
	return r.backend.Metainfo(ctx, id)
}

// mortal is a database that takes nothing from a process that was killed.
type mortal struct {
	store.Lane
	dead *atomic.Bool
}

func (m mortal) Update(ctx context.Context, op string, fn func(*store.Tx) error) error {
	if m.dead.Load() {
		return errors.New("killed")
	}
	return m.Lane.Update(ctx, op, fn)
}

// start starts a process, connected to a control.
func (r *rig) start() {
	r.dead.Store(false)
	s := New(Options{Store: mortal{r.db, &r.dead}, Content: r, Roots: r, Clock: clock.System(), Rotten: func(string, string) {}, Trouble: func(error) {}})
	ctx, cancel := context.WithCancel(r.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	wg.Go(func() {
		_ = s.Report(ctx, uuid.Max.String(), func(m *pb.CopyReports) (*pb.CopyReportsAck, error) {
			if m.Sequence = 1; valid.Message(m) != nil || sizeOf(m) > 60<<10 {
				r.t.Errorf("reports of %d bytes: %v", sizeOf(m), valid.Message(m))
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			for _, c := range m.Copies {
				r.reports[c.Resource.ResourceId] = c
			}
			return r.ack, nil
		})
	})
	r.Scrubber, r.stop = s, func() { cancel(); wg.Wait() }
	synctest.Wait()
}

func (r *rig) kill() {
	r.dead.Store(true)
	r.stop()
}

func (r *rig) put(name string, data []byte) {
	name = filepath.Join(r.dir, name)
	r.must(os.MkdirAll(filepath.Dir(name), 0o755))
	r.must(os.WriteFile(name, data, 0o644))
}

// flip changes one byte of a file, and moves its time by so much.
func (r *rig) flip(name string, at int, by time.Duration) {
	name = filepath.Join(r.dir, name)
	was, err := os.Stat(name)
	r.must(err)
	data, err := os.ReadFile(name)
	r.must(err)
	data[at] ^= 1
	r.must(os.WriteFile(name, data, 0o644))
	r.must(os.Chtimes(name, time.Time{}, was.ModTime().Add(by)))
}

// commit records the only resource, as a job would that has read all of it.
func (r *rig) commit() (id string) {
	list, err := r.backend.ListResources(r.t.Context())
	r.must(err)
	id = list.Resources[0].Resource.ResourceId
	tree, err := r.ContentTree(r.t.Context(), id, backend.TreeOptions{})
	r.must(err)
	r.must(r.Committed(r.t.Context(), tree, func(int) (string, bool) { return "", true }))
	synctest.Wait() // a turn that the commit began could meet the next order before its hint, and lose a chunk of its rate
	return id
}

func (r *rig) order(id string) {
	r.must(r.db.Update(r.t.Context(), "order", func(tx *store.Tx) error {
		return r.Order(tx, &pb.ScrubCopies{ResourceIds: []string{id}, AtOnce: true})
	}))
}

// after lets time pass, and returns what control knows then.
func (r *rig) after(d time.Duration, id string) *pb.CopyReport {
	<-time.After(d)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reports[id]
}

// scrubbed has a copy read now, and compares the findings.
func (r *rig) scrubbed(id string, want ...string) *pb.CopyReport {
	r.t.Helper()
	r.order(id)
	got := r.after(time.Minute, id)
	if got.Scrubbing || len(got.Findings) != len(want) || int(got.RottenCount+got.EditedCount) != len(want) {
		r.t.Fatalf("want %q: %v", want, got)
	}
	for i, f := range got.Findings {
		if text := f.Path + " " + f.Kind.String()[len("FINDING_KIND_"):]; text != want[i] {
			r.t.Errorf("found %s, want %s", text, want[i])
		}
	}
	return got
}

func (r *rig) setHook(h beneath.Hook) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hook = h
}
