package registry

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Registry holds the daemons. Its methods are safe for concurrent use. Hooks must be set before Start.
type Registry struct {
	store store.Lane
	opts  Options
	hooks Hooks
	clock clock.Clock

	poke chan struct{} // the earliest time has changed

	mu      sync.Mutex
	live    map[int64]*member // daemons that own a generation
	stable  map[int64]pause   // paused daemons
	flushAt time.Time         // zero: nothing to store
}

// member is the current generation of a daemon, with its socket while there is one.
type member struct {
	link   archive.Link
	sender Sender    // nil: no socket
	due    time.Time // offline then; after a mark that failed, the next try
	beat   uint64    // sequence of the last heartbeat
	used   bool      // a heartbeat was written to the database
	lapsed bool      // the mark is being made: heartbeats come too late
	seen   Seen

	problem string // of its torrent client, as stored
	clockOK bool   // a heartbeat has shown the right time, and closed any alert about that
}

// pause is a daemon that gets no assignments until its epoch has been stable.
type pause struct {
	epoch uuid.UUID
	until time.Time
}

// New returns a registry that knows nobody yet; Start reads the database.
func New(store store.Lane, o Options) *Registry {
	o.Liveness.setDefaults()
	if o.Lazy == nil {
		o.Lazy = store
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Hub == nil {
		o.Hub = wake.New()
	}
	if o.Observer == nil {
		o.Observer = nobody{}
	}
	if o.Capabilities == nil {
		o.Capabilities = archive.Capabilities()
	}
	o.Limits = limitsOf(o.Limits)
	return &Registry{store: store, opts: o, clock: o.Clock, poke: make(chan struct{}, 1),
		live: map[int64]*member{}, stable: map[int64]pause{}}
}

// SetHooks tells who is told of registrations and losses. Call it before Start.
func (r *Registry) SetHooks(h Hooks) { r.hooks = h }

// Liveness are the effective settings.
func (r *Registry) Liveness() Liveness { return r.opts.Liveness }

// Start reads who owned a generation when the process ended: each has the whole offline threshold from now, for nobody
// knows what it sent meanwhile. Call it once, before the first Register.
func (r *Registry) Start(ctx context.Context) error {
	return r.store.View(ctx, func(tx store.Reader) error {
		list, err := selectDaemons(tx)
		if err != nil {
			return err
		}
		now := r.clock.Now()
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, d := range list {
			if d.Online {
				r.live[d.No] = &member{link: r.link(&d), due: now.Add(r.opts.Liveness.OfflineThreshold)}
			}
			if d.Paused {
				r.stable[d.No] = pause{d.Epoch, now.Add(r.opts.Liveness.StableReset)}
			}
		}
		return nil
	})
}

// link is the connection that the row describes.
func (r *Registry) link(d *Daemon) archive.Link {
	return archive.Link{Daemon: d.Ref(), Generation: d.Generation, Minor: d.Negotiated, Mismatch: d.Mismatch(), Epoch: d.Epoch, Limits: d.Limits,
		Capabilities: r.willing(d.Capabilities)}
}

// willing are the announced capabilities that control uses.
func (r *Registry) willing(announced []string) []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(announced)), func(c string) bool { return !slices.Contains(r.opts.Capabilities, c) })
}

// Fence fails with Stale unless the link still owns its daemon's generation. Every write that a message causes calls it
// first, in its own transaction (archive 2.5). It also notes, once, that the generation was used.
func (r *Registry) Fence(tx *store.Tx, link archive.Link) error {
	_, err := r.Owned(tx, link)
	return err
}

// Owned is Fence that also returns what it saw.
func (r *Registry) Owned(tx *store.Tx, link archive.Link) (Owner, error) {
	o, err := r.Owner(tx, link)
	if err != nil || o.Used >= link.Generation {
		return o, err
	}
	o.Used = link.Generation
	return o, markGenerationUsed(tx, link.Daemon.No, link.Generation)
}

// Owner is the fence of what control does by itself under a link, like sending: it notes no use, which only a message of
// the daemon shows. The daemon stores a generation before it sends the first one under it, and may die before that (archive 4.6).
func (r *Registry) Owner(tx *store.Tx, link archive.Link) (Owner, error) {
	o, err := SelectOwner(tx, link.Daemon.No)
	switch {
	case fault.Is(err, fault.NotFound):
		return o, stale(link)
	case err != nil:
		return o, err
	case o.Generation != link.Generation || !o.Online:
		return o, stale(link)
	}
	return o, nil
}

func stale(link archive.Link) error {
	return fault.New(fault.Stale, "generation %d of daemon %s is no longer current", link.Generation, link.Daemon.ID)
}

// Current returns the link that owns the daemon's generation; ok is false when the daemon is offline. After a restart it
// is that of the last connection until the daemon registers again or is marked offline. Writes fence it all the same.
func (r *Registry) Current(daemonNo int64) (link archive.Link, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.live[daemonNo]
	if m == nil || m.lapsed || m.link.Mismatch != "" {
		return archive.Link{}, false
	}
	return m.link, true
}

// Attached reports whether the daemon has a socket now.
func (r *Registry) Attached(daemonNo int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.live[daemonNo]
	return m != nil && m.sender != nil && !m.lapsed
}

// AttachedCount is how many daemons have a socket.
func (r *Registry) AttachedCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for _, m := range r.live {
		if m.sender != nil {
			n++
		}
	}
	return n
}

// Attach makes the sender the socket of the link. ok is false when a newer registration was committed meanwhile or the
// generation was released: the caller closes the socket as Replaced.
func (r *Registry) Attach(link archive.Link, s Sender) (ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.live[link.Daemon.No]
	if m == nil || m.link.Generation != link.Generation || m.lapsed {
		return false
	}
	m.sender = s
	return true
}

// Detach tells that the socket of the link is closed. The daemon stays online until the threshold, so that a quick
// reconnect moves no job (archive 2.5).
func (r *Registry) Detach(link archive.Link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m := r.live[link.Daemon.No]; m != nil && m.link.Generation == link.Generation {
		m.sender = nil
	}
}

// NoteFailure records that a daemon cannot go on, until it registers again. Otherwise it would pass for a machine that is off.
func (r *Registry) NoteFailure(ctx context.Context, id uuid.UUID, token []byte) error {
	if !r.Authentic(token) {
		return fault.New(fault.Unauthenticated, "the token is not the one this server accepts")
	}
	return r.store.Update(ctx, "archive.failure", func(tx *store.Tx) error {
		d, err := byID(tx, id)
		if err != nil {
			return err
		}
		return r.RaiseAlert(tx, archive.AlertDaemonFailed, d.No, 0, archive.DaemonFailure)
	})
}

// Daemons returns all daemons by name.
func (r *Registry) Daemons(ctx context.Context) ([]Daemon, error) {
	list, err := store.Get(ctx, r.store, selectDaemons)
	for i := range list {
		r.freshen(&list[i])
	}
	return list, err
}

// Daemon returns one daemon; NotFound also for one that was forgotten.
func (r *Registry) Daemon(ctx context.Context, id uuid.UUID) (Daemon, error) {
	d, err := store.Get(ctx, r.store, func(tx store.Reader) (Daemon, error) { return byID(tx, id) })
	r.freshen(&d)
	return d, err
}

func byID(tx store.Reader, id uuid.UUID) (Daemon, error) {
	d, err := DaemonByID(tx, id)
	if fault.Is(err, fault.NotFound) || err == nil && !d.ForgottenAt.IsZero() {
		return Daemon{}, fault.New(fault.NotFound, "there is no daemon %s", id)
	}
	return d, err
}

// freshen adds what only memory knows.
func (r *Registry) freshen(d *Daemon) {
	d.CutOff = r.opts.Listener.CutsOff(d.Remote)
	d.Refusal = r.RefusalOf(d.Ref())
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.live[d.No]
	if m == nil || m.link.Generation != d.Generation {
		return
	}
	d.Attached, d.Problem = m.sender != nil, m.problem
	if m.beat > 0 { // also if it has been written, because the row may have been read before that
		d.LastSeenAt, d.ClockSkew = m.seen.At, m.seen.ClockSkew
	}
}

// Forget hides a daemon that is no longer used. Conflict while an active job or a route names it. Its history stays, and so
// does its number. It is disconnected, and refused until it is invited again.
func (r *Registry) Forget(ctx context.Context, id uuid.UUID) error {
	return r.store.Update(ctx, "archive.forget", func(tx *store.Tx) error {
		d, err := byID(tx, id)
		if err != nil {
			return err
		}
		uses, err := selectUses(tx, d.No)
		switch {
		case err != nil:
			return err
		case len(uses.Jobs) > 0:
			return fault.New(fault.Conflict, "daemon %s takes part in active jobs, first %s; end them before you forget it",
				d.Name, uses.Jobs[0])
		case len(uses.Routes) > 0:
			return fault.New(fault.Conflict, "daemon %s is named by routes, first %q; remove them before you forget it", d.Name,
				uses.Routes[0])
		}
		if _, err := r.release(tx, r.link(&d)); err != nil {
			return err
		}
		for _, hook := range r.hooks.OnForget {
			if err := hook(tx, d.No); err != nil {
				return err
			}
		}
		if err := forgetDaemon(tx, d.No); err != nil {
			return err
		}
		if err := audit.RecordAct(ctx, tx, id.String()); err != nil {
			return err
		}
		tx.AfterCommit(func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			if m := r.live[d.No]; m != nil && m.sender != nil {
				m.sender.Close(Lapsed)
			}
			delete(r.live, d.No)
			delete(r.stable, d.No)
		})
		tx.Hint(func() { r.changed(d.No) })
		return nil
	})
}

// changed wakes who watches the daemon. Only after a commit.
func (r *Registry) changed(daemonNo int64) {
	r.opts.Hub.Wake(archive.DaemonKey(daemonNo))
	r.opts.Hub.Wake(archive.DaemonsKey{})
}

// RaiseAlert opens an alert in the caller's transaction, or counts an open one of the same kind and subject up. 0 is no
// daemon, no job. The detail is shown to operators and holds no secret.
func (r *Registry) RaiseAlert(tx *store.Tx, kind archive.AlertKind, daemonNo, jobNo int64, detail string) error {
	if err := InsertAlert(tx, kind, daemonNo, jobNo, detail); err != nil {
		return err
	}
	tx.Hint(func() { r.opts.Hub.Wake(archive.DaemonsKey{}) })
	return nil
}

// ClearAlert closes the open alert of the kind and subject, if there is one, in the caller's transaction.
func (r *Registry) ClearAlert(tx *store.Tx, kind archive.AlertKind, daemonNo, jobNo int64) error {
	cleared, err := clearAlertOfKind(tx, kind, daemonNo, jobNo)
	if cleared {
		tx.Hint(func() { r.opts.Hub.Wake(archive.DaemonsKey{}) })
	}
	return err
}

// Alerts returns alerts, newest first.
func (r *Registry) Alerts(ctx context.Context, f AlertFilter) (list []Alert, err error) {
	if f.Limit <= 0 {
		f.Limit = 100
	}
	return store.Get(ctx, r.store, func(tx store.Reader) ([]Alert, error) { return SelectAlerts(tx, f) })
}

// Dismiss closes an alert for an operator who has seen it; NotFound when it is not open. Its cause may raise it again.
func (r *Registry) Dismiss(ctx context.Context, alertNo int64) error {
	return r.store.Update(ctx, "archive.dismiss", func(tx *store.Tx) error {
		if err := clearAlert(tx, alertNo); err != nil {
			return err
		}
		if err := audit.RecordAct(ctx, tx, strconv.FormatInt(alertNo, 10)); err != nil {
			return err
		}
		tx.Hint(func() { r.opts.Hub.Wake(archive.DaemonsKey{}) })
		return nil
	})
}

// limitsOf fills what is not set with the defaults of archive 5.2.
func limitsOf(l *pb.Limits) *pb.Limits {
	out := &pb.Limits{}
	if l != nil {
		out = proto.CloneOf(l)
	}
	out.MaxEnvelopeBytes = cmp.Or(out.MaxEnvelopeBytes, 1<<20)
	out.MaxChunkEntries = cmp.Or(out.MaxChunkEntries, 500)
	out.MaxOutboundEnvelopes = cmp.Or(out.MaxOutboundEnvelopes, 256)
	out.MaxOutboundBytes = cmp.Or(out.MaxOutboundBytes, 8<<20)
	out.MaxActiveCursors = cmp.Or(out.MaxActiveCursors, 256)
	return out
}

// lower is the minimum of both offers, field by field.
func lower(a, b *pb.Limits) *pb.Limits {
	return &pb.Limits{
		MaxEnvelopeBytes:     min(a.MaxEnvelopeBytes, b.MaxEnvelopeBytes),
		MaxChunkEntries:      min(a.MaxChunkEntries, b.MaxChunkEntries),
		MaxOutboundEnvelopes: min(a.MaxOutboundEnvelopes, b.MaxOutboundEnvelopes),
		MaxOutboundBytes:     min(a.MaxOutboundBytes, b.MaxOutboundBytes),
		MaxActiveCursors:     min(a.MaxActiveCursors, b.MaxActiveCursors),
	}
}
