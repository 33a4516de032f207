package batch

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
	"signalbox/store/storetest"
)

// rig is a queue on a real database, with stand-ins for daemons, previews and the job engine. Tests take its turns by hand.
// Every daemon has the same resources, and a route to every other.
type rig struct {
	*Queue
	t         *testing.T
	db        *store.DB
	clock     *clock.Fake
	ids       map[string]uuid.UUID
	routes    []route.View
	resources []*pb.ResourceSummary
	next      time.Time

	mu       sync.Mutex
	fresh    int // previews that were stored
	answers  map[uuid.UUID]preflight.Preview
	requests map[uuid.UUID]job.Request
	tamper   func(name string, p *preflight.Preview) // changes what a preview finds
}

func newRig(t *testing.T, names []string) *rig {
	r := &rig{t: t, clock: clock.NewFake(time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)), ids: map[string]uuid.UUID{},
		answers: map[uuid.UUID]preflight.Preview{}, requests: map[uuid.UUID]job.Request{}}
	r.db = storetest.Open(t, func(o *store.Options) { o.Clock = r.clock })
	for _, name := range names {
		r.resources = append(r.resources, resource("media", "", name))
	}
	for i, name := range []string{"nas", "attic", "cellar"} {
		r.ids[name] = uuid.New()
		r.exec(`INSERT INTO daemons (id, name, role, software, major, minor, negotiated_minor, limits, generation, generation_used, instance_id, state_epoch,
			epoch_since, first_epoch, online, registered_at, last_seen_at, created_at) VALUES (?1, ?2, 3, '', 2, `+strconv.Itoa(archive.Minor)+`, 0, x'', 1, 1, ?1, ?1, 0, ?1, 1, 0, 0, 0)`, r.ids[name], name)
		for to := range int64(3) {
			r.routes = append(r.routes, route.View{Verdict: route.Verdict{Ready: true}, Route: route.Route{ID: uuid.New(), Name: "from-" + name,
				Source: route.Daemon{Ref: archive.DaemonRef{No: int64(i) + 1}}, Target: route.Daemon{Ref: archive.DaemonRef{No: to + 1}}}})
		}
	}
	r.restart()
	return r
}

// restart forgets all that the queue has in memory.
func (r *rig) restart() {
	r.Queue = New(Options{Store: r.db, Upkeep: r.db, Clock: r.clock, Hub: wake.New(), Inventory: peers{r}, Previews: peers{r}, Jobs: peers{r}, Routes: peers{r},
		Trouble: func(err error) { r.t.Error(err) }})
}

type peers struct{ *rig }

func (p peers) List(context.Context, bool) ([]route.View, error) { return p.routes, nil }

func (p peers) Query(context.Context, uuid.UUID, *pb.InventoryQuery, pb.InventoryPurpose) (uuid.UUID, func(context.Context) (inventory.Result, error), error) {
	return uuid.Nil, func(context.Context) (inventory.Result, error) { return inventory.Result{}, nil }, nil
}

func (p peers) Resources(context.Context, inventory.Filter, string, int) (page inventory.Page, _ error) {
	for _, s := range p.resources {
		page.Resources = append(page.Resources, inventory.Resource{Summary: s})
	}
	return page, nil
}

func nameIn(req job.Request) string { return strings.TrimPrefix(req.ResourceID, "media::") }

func (p peers) Try(_ context.Context, req job.Request) (preflight.Preview, error) {
	v := preflight.Preview{ID: uuid.New(), SourceRev: "one", State: preflight.Passed, Summary: preflight.Summary{Requested: 1, RequestedBytes: 100, TransferBytes: 100,
		Needs: []preflight.Need{{Daemon: "attic", RootID: "films", Kind: "content", Bytes: 100, FreeBytes: 1 << 30}}}}
	v.CreatedAt = p.clock.Now()
	if p.tamper != nil {
		p.tamper(nameIn(req), &v)
	}
	if v.Error != nil {
		v.State = preflight.Failed
	}
	return v, nil
}

func (p peers) PreviewFiles(ctx context.Context, req job.Request, _ []string, _ string) (uuid.UUID, error) {
	v, err := p.Try(ctx, req)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fresh++
	p.answers[v.ID], p.requests[v.ID] = v, req
	return v.ID, err
}

func (p peers) Wait(_ context.Context, id uuid.UUID) (preflight.Preview, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.answers[id], nil
}

func (p peers) Start(ctx context.Context, preview uuid.UUID, o job.StartOptions, _ job.By) (uuid.UUID, error) {
	p.mu.Lock()
	req := p.requests[preview]
	p.mu.Unlock()
	return preview, p.o.Store.Update(ctx, "start", func(tx *store.Tx) error {
		res, err := tx.Exec(`INSERT INTO archive_jobs (id, operation, source_daemon_no, target_daemon_no, title, request, state, created_at)
			VALUES (?, ?, (SELECT daemon_no FROM daemons WHERE id = ?), (SELECT daemon_no FROM daemons WHERE id = ?), ?, '{}', 30, 0)`,
			preview, int32(req.Operation), req.Source, req.Target, nameIn(req))
		if err != nil {
			return err
		}
		return o.Within(tx, res.LastInsertID())
	})
}

func (peers) StartEvict(context.Context, int64) error { return nil }

func (peers) RenewRetention(*store.Tx, uuid.UUID) error { return nil }

func (peers) KeepSource(*store.Tx, int64, string) (bool, error) { return false, nil }

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) exec(query string, args ...any) {
	r.t.Helper()
	r.must(r.db.Update(r.t.Context(), "test", func(tx *store.Tx) error { _, err := tx.Exec(query, args...); return err }))
}

func (r *rig) column(query string) (list []string) {
	r.t.Helper()
	r.must(r.db.View(r.t.Context(), func(tx store.Reader) (err error) { list, err = store.Column[string](tx, query); return err }))
	return list
}

// rest takes turns until one wakes nobody.
func (r *rig) rest() {
	r.t.Helper()
	w := r.o.Hub.Watch(Key{})
	defer w.Stop()
	for {
		var err error
		r.next, err = r.turn(r.t.Context())
		r.must(err)
		r.work.Wait()
		select {
		case <-w.C():
		default:
			return
		}
	}
}

func (r *rig) between(from, to string) job.Request {
	return job.Request{Source: r.ids[from], Target: r.ids[to]}
}

// preview makes a batch that copies the named resources, or all.
func (r *rig) preview(from, to string, change func(*Wish), names ...string) string {
	r.t.Helper()
	w := Wish{Operation: Transfer, Selection: Selection{Names: names, All: names == nil}, Job: r.between(from, to)}
	if change != nil {
		change(&w)
	}
	id, err := r.Preview(r.t.Context(), w, "ann")
	r.must(err)
	r.rest()
	return id.String()
}

func (r *rig) queue(from, to string, names ...string) string {
	r.t.Helper()
	id := r.preview(from, to, nil, names...)
	r.must(r.Start(r.t.Context(), id, "ann"))
	return id
}

// running lets the queue come to rest, and checks which jobs are open then.
func (r *rig) running(want string) {
	r.t.Helper()
	r.rest()
	if got := strings.Join(r.column(`SELECT title FROM archive_jobs WHERE state < 90 ORDER BY title`), " "); got != want {
		r.t.Fatalf("jobs are open for %q, want %q", got, want)
	}
}

func (r *rig) endJob(name string, state pb.JobState) {
	r.exec(`UPDATE archive_jobs SET state = ? WHERE state < 90 AND ? IN (title, '')`, int32(state), name)
}

func (r *rig) complete(name string) { r.endJob(name, pb.JobState_JOB_STATE_COMPLETED) }

func (r *rig) item(batch, name string) ItemView {
	r.t.Helper()
	list, _, err := r.Items(r.t.Context(), batch, "", "", 100)
	r.must(err)
	for _, it := range list {
		if it.Name == name {
			return it
		}
	}
	r.t.Fatalf("there is no item %s", name)
	return ItemView{}
}

// says checks the state of an item, and a part of why.
func (r *rig) says(batch, name string, state ItemState, why string) {
	r.t.Helper()
	if it := r.item(batch, name); it.State != state || !strings.Contains(it.Why, why) {
		r.t.Errorf("%s is %s: %q; want %s: %q", name, it.State, it.Why, state, why)
	}
}

func numbered(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("r%05d", i))
	}
	return names
}
