package command

import (
	"context"
	"sync/atomic"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Claimed is a command whose attempt is counted and that must now be written.
type Claimed struct {
	CommandNo  int64
	DeliveryNo int64
	Kind       Kind
	Command    *pb.Command // with attempt
}

// maxClaims bounds the commands of one claim, whatever their size.
const maxClaims = 32

// Sending hands the commands of one daemon to one connection, at the pace at which it writes. Next and Unsendable belong
// to the goroutine that writes; Close may come from any.
type Sending struct {
	q    *Queue
	link archive.Link
	wake func()

	watch  *wake.Watch
	queued atomic.Bool // a command was stored, or given new attempts, since the last claim began

	sent    map[int64]time.Duration // command number: when it was last claimed on this connection, by Clock.Elapsed
	out     []int64                 // the deliveries of the last claim: written when Next is called again
	left    []int64                 // those that were written, until the next transaction tells the ledger
	settled bool                    // the last claim left no command but those that wait for their answers
	due     time.Duration           // when the first of those is to be sent again
}

// queuedKey is woken before archive.DaemonKey when a daemon has one more command to be sent.
type queuedKey int64

// Connect begins to send on a registered connection. wake is called, from any goroutine, when Next may have something
// because time has passed; it must not block. Hints after commits are not passed on: watch archive.DaemonKey for those.
func (q *Queue) Connect(link archive.Link, wake func()) *Sending {
	s := &Sending{q: q, link: link, wake: wake, sent: map[int64]time.Duration{}}
	s.watch = q.hub.Notify(queuedKey(link.Daemon.No), func() { s.queued.Store(true) })
	q.mu.Lock()
	q.open[s] = 0
	q.mu.Unlock()
	return s
}

// Next claims what may be sent now, in the order of archive 4.5: ReconcileJob, CancelJob, CloseJob, what was sent
// before, what is new. It takes commands until their payloads reach about maxBytes, at least one. The attempt of each is
// counted, and written to the ledger, before Next returns; the caller calls Next again only after it has written them. A
// command whose attempts are used up is parked instead, and its handler told. Stale: the link no longer owns the daemon.
func (s *Sending) Next(ctx context.Context, maxBytes int) ([]Claimed, error) {
	var (
		claimed []Claimed
		parked  []Kind
		open    map[int64]time.Duration
		due     time.Duration
		held    bool
	)
	now, retry := s.q.clock.Elapsed(), s.q.owners.Liveness().CommandRetry
	s.left, s.out = append(s.left, s.out...), nil
	if s.idle(now) {
		return nil, nil
	}
	s.settled = false
	err := s.q.store.Update(ctx, "archive.command_claim", func(tx *store.Tx) error {
		claimed, parked, open, due, held = nil, nil, map[int64]time.Duration{}, 0, false
		owner, err := s.q.owners.Owner(tx, s.link)
		if err != nil {
			return err
		}
		if err := markDeliveriesSent(tx, s.left); err != nil {
			return err
		}
		rows, err := commandsToSend(tx, s.link.Daemon.No)
		if err != nil {
			return err
		}
		for i := range rows { // what waits for its answer on this connection stays known, whatever is claimed now
			if at, ok := s.sent[rows[i].No]; ok {
				open[rows[i].No] = at
			}
		}
		room := maxBytes
		for i := range rows {
			row := &rows[i]
			if at, ok := s.sent[row.No]; ok && now < at+retry {
				due = earlier(due, at+retry)
				continue
			}
			if owner.Paused && row.Kind == archive.AssignJob {
				held = true
				continue
			}
			may, err := s.q.handlers[row.Kind].MaySend(tx, s.link, *row)
			if err != nil {
				return err
			}
			if !may {
				held = true
				continue
			}
			if row.Attempts >= row.Allowance {
				if err := s.q.park(tx, row); err != nil {
					return err
				}
				parked = append(parked, row.Kind)
				continue
			}
			if len(claimed) == maxClaims || len(claimed) > 0 && row.Size > room {
				held = true
				return nil // the caller comes back when it has written these
			}
			room -= row.Size
			c, err := claim(tx, row, s.link.Generation)
			if err != nil {
				return err
			}
			claimed = append(claimed, c)
			open[row.No], due = now, earlier(due, now+retry)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.sent, s.left, s.settled, s.due = open, nil, !held, due
	for _, c := range claimed {
		s.out = append(s.out, c.DeliveryNo)
		s.q.observer.Claimed(c.Kind, c.Command.Attempt > 1)
	}
	for _, k := range parked {
		s.q.observer.Parked(k)
	}
	if len(claimed) == 0 { // otherwise the caller comes back by itself
		s.q.plan(s, due)
	}
	return claimed, nil
}

// idle reports whether a claim would find nothing to do, as at most of the hints, and then has the connection woken when time
// changes that. A command that comes meanwhile brings a hint of its own, after its commit.
func (s *Sending) idle(now time.Duration) bool {
	if s.queued.Swap(false) || !s.settled || s.due != 0 && now >= s.due {
		return false
	}
	s.q.plan(s, s.due)
	return true
}

func earlier(a, b time.Duration) time.Duration {
	if a == 0 || b < a {
		return b
	}
	return a
}

// claim counts the attempt.
func claim(tx *store.Tx, row *Row, generation int64) (Claimed, error) {
	var err error
	if row.Payload, err = selectPayload(tx, row.No); err != nil {
		return Claimed{}, err
	}
	c, err := row.Command()
	if err != nil {
		return Claimed{}, err
	}
	row.Attempts++
	row.State, row.LastSentAt = Sent, tx.Now()
	if row.FirstSentAt.IsZero() {
		row.FirstSentAt = tx.Now()
	}
	c.Attempt = row.Attempts
	if err := UpdateRow(tx, row); err != nil {
		return Claimed{}, err
	}
	deliveryNo, err := insertDelivery(tx, row, generation)
	return Claimed{CommandNo: row.No, DeliveryNo: deliveryNo, Kind: row.Kind, Command: c}, err
}

func (q *Queue) park(tx *store.Tx, row *Row) (err error) {
	if row.Payload, err = selectPayload(tx, row.No); err != nil {
		return err
	}
	row.State = Parked
	if err := UpdateRow(tx, row); err != nil {
		return err
	}
	return q.handlers[row.Kind].CommandExhausted(tx, *row)
}

// Unsendable parks a claimed command that cannot be put on the wire at all, and tells its handler. The reason is for
// operators.
func (s *Sending) Unsendable(ctx context.Context, c Claimed, reason string) error {
	return s.q.store.Update(ctx, "archive.command_unsendable", func(tx *store.Tx) error {
		row, err := ByNo(tx, c.CommandNo)
		if err != nil {
			return err
		}
		if err := markDeliveryFailed(tx, c.DeliveryNo, reason); err != nil || row.State != Sent {
			return err
		}
		return s.q.park(tx, &row)
	})
}

// Close ends the sending. What was claimed last and not written is noted as not sent; the attempt stays counted, for the
// bytes may have left (archive 3.7). Call it after the last Next has returned.
func (s *Sending) Close(ctx context.Context, reason string) error {
	s.q.mu.Lock()
	delete(s.q.open, s)
	s.q.mu.Unlock()
	s.watch.Stop()
	if len(s.out)+len(s.left) == 0 {
		return nil
	}
	return s.q.store.Update(ctx, "archive.command_unsent", func(tx *store.Tx) error {
		for _, no := range s.out {
			if err := markDeliveryFailed(tx, no, reason); err != nil {
				return err
			}
		}
		return markDeliveriesSent(tx, s.left)
	})
}

// retryEvery is the pause before a claim that the database did not take is tried again.
const retryEvery = time.Second

// Later has the connection woken in a moment, for the writer that could not go on.
func (s *Sending) Later() { s.q.plan(s, s.q.clock.Elapsed()+retryEvery) }

// plan has the sending woken at due; zero: only by others.
func (q *Queue) plan(s *Sending, due time.Duration) {
	q.mu.Lock()
	if _, live := q.open[s]; live {
		q.open[s] = due
	}
	sooner := due != 0 && (q.armed == 0 || due < q.armed)
	q.mu.Unlock()
	if sooner {
		wake.Hint(q.poke)
	}
}

// Run wakes connections whose unanswered commands are due to be sent again, on one timer, until ctx ends; it returns nil
// then.
func (q *Queue) Run(ctx context.Context) error {
	loop.Loop{
		Clock: q.clock,
		Hint:  q.poke,
		Turn:  func(context.Context, bool) (time.Time, error) { return q.due(), nil },
	}.Run(ctx)
	return nil
}

// due wakes who is due and returns the next time: the zero time when nobody waits.
func (q *Queue) due() time.Time {
	now := q.clock.Elapsed()
	var next time.Duration
	var late []*Sending
	q.mu.Lock()
	for s, at := range q.open {
		switch {
		case at == 0:
		case now >= at:
			q.open[s] = 0
			late = append(late, s)
		default:
			next = earlier(next, at)
		}
	}
	q.armed = next
	q.mu.Unlock()
	for _, s := range late {
		s.wake()
	}
	if next == 0 {
		return time.Time{}
	}
	return loop.Date(q.clock, next)
}
