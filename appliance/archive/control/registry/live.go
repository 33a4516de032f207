package registry

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

const (
	// SeenEvery is how long a sign of life waits to be stored: one commit for all daemons. Nothing is decided from the
	// stored time.
	SeenEvery = 30 * time.Second
	// retryEvery is the pause before a background write that failed is tried again.
	retryEvery = time.Second
)

// Heartbeat takes a sign of life and returns its acknowledgement (archive 2.5). Stale: the generation is not
// current, or was released. Invalid: the sequence is not the next one. The first of a connection is written to the
// database, for it proves that the daemon has stored its generation; the others cost no commit, unless they
// have news of the torrent client, or show that the clock has been set right.
func (r *Registry) Heartbeat(ctx context.Context, link archive.Link, hb *pb.Heartbeat) (*pb.HeartbeatAck, error) {
	now := r.clock.Now()
	r.mu.Lock()
	m := r.live[link.Daemon.No]
	if m == nil || m.link.Generation != link.Generation || m.lapsed {
		r.mu.Unlock()
		return nil, stale(link)
	}
	if hb.Sequence != m.beat+1 {
		want := m.beat + 1
		r.mu.Unlock()
		return nil, fault.Field("heartbeat.sequence", "must be %d, got %d", want, hb.Sequence)
	}
	m.beat++
	m.due = now.Add(r.opts.Liveness.OfflineThreshold)
	m.seen = Seen{DaemonNo: link.Daemon.No, Generation: link.Generation, At: now}
	if hb.SentAt != nil {
		m.seen.ClockSkew = skew(hb.SentAt.AsTime(), now)
	}
	clockFixed := !m.clockOK && hb.SentAt != nil && m.seen.ClockSkew.Abs() < SkewShown
	arm, stored := r.flushAt.IsZero(), m.used && m.problem == hb.BackendProblem
	if arm {
		r.flushAt = now.Add(SeenEvery)
	}
	r.mu.Unlock()
	if arm {
		r.rearm()
	}
	if link.Mismatch == "" && (!stored || clockFixed) {
		if err := r.store.Update(ctx, "archive.used", func(tx *store.Tx) error {
			if err := r.Fence(tx, link); err != nil {
				return err
			}
			if clockFixed {
				if err := r.ClearAlert(tx, archive.AlertClockSkew, link.Daemon.No, 0); err != nil {
					return err
				}
			}
			if err := r.noteDisk(tx, link.Daemon, hb.RootProblem && hb.BackendProblem != ""); err != nil {
				return err
			}
			return r.noteClient(tx, link.Daemon, hb)
		}); err != nil {
			return nil, err
		}
		r.mu.Lock()
		m.used, m.problem = true, hb.BackendProblem
		m.clockOK = m.clockOK || clockFixed
		r.mu.Unlock()
	}
	return &pb.HeartbeatAck{Sequence: hb.Sequence, ServerTime: timestamppb.New(now)}, nil
}

// noteDisk records whether a disk of the daemon is away.
func (r *Registry) noteDisk(tx *store.Tx, d archive.DaemonRef, away bool) error {
	was, err := setDiskAway(tx, d.No, away)
	if err != nil || was == away {
		return err
	}
	tx.Hint(r.changedForAll)
	if away || r.hooks.OnDiskBack == nil {
		return nil
	}
	return r.hooks.OnDiskBack(tx, d)
}

// changedForAll wakes the senders of all daemons: a command to one may have waited for the disk of another.
func (r *Registry) changedForAll() {
	r.mu.Lock()
	daemons := slices.Collect(maps.Keys(r.live))
	r.mu.Unlock()
	for _, no := range daemons {
		r.changed(no)
	}
}

// noteClient keeps an alert open for as long as the daemon cannot use its torrent client, or a root.
func (r *Registry) noteClient(tx *store.Tx, d archive.DaemonRef, hb *pb.Heartbeat) error {
	kind, other := archive.AlertTorrentClient, archive.AlertContentRoot
	if hb.RootProblem {
		kind, other = other, kind
	}
	if err := r.ClearAlert(tx, other, d.No, 0); err != nil {
		return err
	}
	if hb.BackendProblem == "" {
		return r.ClearAlert(tx, kind, d.No, 0)
	}
	return r.RaiseAlert(tx, kind, d.No, 0, hb.BackendProblem)
}

// rearm tells Run that an earlier time has come up.
func (r *Registry) rearm() { wake.Hint(r.poke) }

// Run marks silent daemons offline, ends pauses and stores signs of life, all on one timer, until ctx ends. It returns
// nil then, with what was not stored stored.
func (r *Registry) Run(ctx context.Context) error {
	loop.Loop{
		Clock: r.clock,
		Hint:  r.poke,
		Turn:  func(ctx context.Context, _ bool) (time.Time, error) { return r.tick(ctx), nil },
	}.Run(ctx)
	r.flush(context.WithoutCancel(ctx))
	return nil
}

// tick does what is due and returns when to come back: the zero time when nothing is planned.
func (r *Registry) tick(ctx context.Context) (next time.Time) {
	now := r.clock.Now()
	var lapsed []*member
	resume := map[int64]pause{}
	r.mu.Lock()
	for _, m := range r.live {
		if !now.Before(m.due) {
			m.lapsed = true
			lapsed = append(lapsed, m)
		}
	}
	for no, p := range r.stable {
		if !now.Before(p.until) {
			resume[no] = p
		}
	}
	flush := !r.flushAt.IsZero() && !now.Before(r.flushAt)
	r.mu.Unlock()
	for _, m := range lapsed {
		r.markOffline(ctx, m, now)
	}
	for no, p := range resume {
		r.resume(ctx, no, p, now)
	}
	if flush {
		r.flush(ctx)
	}
	return r.nextTime()
}

func (r *Registry) nextTime() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.flushAt
	for _, m := range r.live {
		next = clock.Sooner(next, m.due)
	}
	for _, p := range r.stable {
		next = clock.Sooner(next, p.until)
	}
	return next
}

// markOffline releases the generation of a daemon that was silent too long and moves its jobs, in one transaction. The
// socket, if there is one, is closed after it.
func (r *Registry) markOffline(ctx context.Context, m *member, now time.Time) {
	no, marked := m.link.Daemon.No, false
	err := r.store.Update(ctx, "archive.offline", func(tx *store.Tx) (err error) {
		marked, err = r.release(tx, m.link)
		return err
	})
	if err != nil {
		r.mu.Lock()
		m.due = now.Add(retryEvery)
		r.mu.Unlock()
		if ctx.Err() == nil {
			r.opts.Observer.Failed("mark a daemon offline", err)
		}
		return
	}
	r.mu.Lock()
	if r.live[no] == m {
		delete(r.live, no)
	}
	sender := m.sender
	r.mu.Unlock()
	if sender != nil {
		sender.Close(Lapsed)
	}
	if marked {
		r.opts.Observer.MarkedOffline()
		r.changed(no)
	}
}

// release makes the daemon of a link offline, unless it is already or has a newer link.
func (r *Registry) release(tx *store.Tx, link archive.Link) (done bool, err error) {
	if done, err = SetOffline(tx, link.Daemon.No, link.Generation); err != nil || !done {
		return false, err
	}
	for _, hook := range r.hooks.OnOffline {
		if err := hook(tx, link.Daemon.No); err != nil {
			return false, err
		}
	}
	return true, nil
}

// resume ends a pause once one epoch was stable.
func (r *Registry) resume(ctx context.Context, no int64, p pause, now time.Time) {
	err := r.store.Update(ctx, "archive.resume", func(tx *store.Tx) error {
		done, err := endPause(tx, no, p.epoch)
		if err != nil || !done {
			return err
		}
		// The second database first looked like a replacement.
		if err := r.ClearAlert(tx, archive.AlertEpochChanged, no, 0); err != nil {
			return err
		}
		return r.ClearAlert(tx, archive.AlertDuplicateDaemon, no, 0)
	})
	r.mu.Lock()
	if r.stable[no] == p {
		if err == nil {
			delete(r.stable, no)
		} else {
			r.stable[no] = pause{p.epoch, now.Add(retryEvery)}
		}
	}
	r.mu.Unlock()
	switch {
	case err == nil:
		r.changed(no)
	case ctx.Err() == nil:
		r.opts.Observer.Failed("end the pause of a daemon", err)
	}
}

// flush stores the last signs of life, if one has come since it last did.
func (r *Registry) flush(ctx context.Context) {
	r.mu.Lock()
	var list []Seen
	for _, m := range r.live {
		if m.beat > 0 && !r.flushAt.IsZero() {
			list = append(list, m.seen)
		}
	}
	r.flushAt = time.Time{}
	r.mu.Unlock()
	if len(list) == 0 {
		return
	}
	err := r.opts.Lazy.Update(ctx, "archive.seen", func(tx *store.Tx) error { return setSeen(tx, list) })
	if err == nil {
		return
	}
	r.mu.Lock()
	if r.flushAt.IsZero() {
		r.flushAt = r.clock.Now().Add(SeenEvery)
	}
	r.mu.Unlock()
	if ctx.Err() == nil {
		r.opts.Observer.Failed("store when daemons were last seen", err)
	}
}
