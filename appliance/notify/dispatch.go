package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

const (
	// maxPending is how many messages wait for one channel; what comes after them is dead at once.
	maxPending = 1000
	// storePause is how soon the dispatcher tries the database again after trouble, doubling up to maxStorePause.
	storePause    = time.Second
	maxStorePause = 30 * time.Second
	maxError      = 500
)

// Due is woken when a message may be due earlier than the dispatcher sleeps.
type Due struct{}

func (s *Service) wakeDue() { s.hub.Wake(Due{}) }

// Outgoing is a message that is due, with its channel.
type Outgoing struct {
	Notification
	Channel                   Channel
	fromCatchAll, isOvertaken bool
}

// ChannelDue is a channel for which messages wait.
type ChannelDue struct {
	ChannelNo int64
	Failures  int
	RetryAt   time.Time // of the channel; zero: without failures
	First     time.Time // when the first message is due
}

// dispatcher is the state of one Run.
type dispatcher struct {
	*Service
	busy  map[int64]bool // channels with an attempt under way; only the loop touches it
	turn  int64
	last  map[int64]int64 // the turn of a due channel's latest attempt
	freed chan int64      // channels whose attempt has ended; has room for all that are busy
	hint  chan struct{}   // follows a send on freed
	wg    sync.WaitGroup
}

// Run sends due messages until ctx ends: it sleeps until the earliest of them is due, and wakes
// when an earlier one was committed. One attempt of each channel goes on at a time, so that a receiver that stalls delays
// nobody else, and a channel that fails is tried with one message now and then while the others wait. An attempt that ctx
// cuts short counts for nothing: the next start makes it again.
func (s *Service) Run(ctx context.Context) error {
	d := &dispatcher{Service: s, busy: map[int64]bool{}, last: map[int64]int64{},
		freed: make(chan int64, s.opts.Parallel), hint: make(chan struct{}, 1)}
	watch := s.hub.Watch(Due{})
	defer watch.Stop()
	defer d.wg.Wait()
	loop.Loop{
		Clock:     s.opts.Clock,
		Hint:      watch.C(),
		OtherHint: d.hint,
		Pause:     storePause,
		MaxPause:  maxStorePause,
		Turn: func(ctx context.Context, _ bool) (time.Time, error) {
			for len(d.freed) > 0 {
				delete(d.busy, <-d.freed)
			}
			return d.step(ctx)
		},
		Trouble: func(err error) { s.opts.Observer.NotifyTrouble("dispatch", err) },
	}.Run(ctx)
	return nil
}

// step does what is due and returns when something is due next; the zero time when nothing is.
func (d *dispatcher) step(ctx context.Context) (next time.Time, err error) {
	var due []ChannelDue
	var now time.Time
	err = d.st.View(ctx, func(tx store.Reader) (err error) {
		now = tx.Now()
		due, err = dueChannels(tx)
		return err
	})
	if err != nil {
		return next, err
	}
	d.inTurn(due)
	for _, c := range due {
		switch {
		case d.busy[c.ChannelNo] || len(d.busy) >= d.opts.Parallel: // looked at again when one is free
		case c.at().After(now):
			next = clock.Earlier(cmp.Or(next, c.at()), c.at())
		default:
			if err := d.launch(ctx, c.ChannelNo); err != nil {
				return next, err
			}
		}
	}
	return next, nil
}

// inTurn puts the channel first whose latest attempt is the longest ago: however many receivers stall, with however much
// that waits for them, the others have their turn.
func (d *dispatcher) inTurn(due []ChannelDue) {
	last := make(map[int64]int64, len(due))
	for _, c := range due {
		last[c.ChannelNo] = d.last[c.ChannelNo]
	}
	d.last = last
	slices.SortStableFunc(due, func(a, b ChannelDue) int { return cmp.Compare(last[a.ChannelNo], last[b.ChannelNo]) })
}

// addToOutbox stores a message as pending, by default due now, or as dead if its channel is full.
func (s *Service) addToOutbox(tx *store.Tx, n *Notification, ruleNo, channelNo int64) error {
	waiting, err := pendingOf(tx, channelNo)
	if err != nil {
		return err
	}
	now := tx.Now()
	n.CreatedAt, n.ExpiresAt = now, now.Add(maxWait)
	if waiting >= maxPending {
		reason := fmt.Sprintf("not sent: %d messages are already queued for this channel", waiting)
		n.State, n.EndedAt, n.LastError = Dead, &now, &reason
		n.NextAttemptAt = nil
	} else {
		n.State, n.NextAttemptAt = Pending, cmp.Or(n.NextAttemptAt, &now)
	}
	tx.Hint(s.wakeDue)
	return insertNotification(tx, n, ruleNo, channelNo)
}

// launch begins the attempt of the channel's first message.
func (d *dispatcher) launch(ctx context.Context, channelNo int64) error {
	var out Outgoing
	var obsolete bool
	err := d.st.View(ctx, func(tx store.Reader) (err error) {
		if out, err = nextOf(tx, channelNo); err != nil {
			return err
		}
		if obsolete, err = out.isObsolete(tx); err != nil {
			return err
		}
		return out.restrictForOwner(tx)
	})
	if err != nil {
		return store.NoRowIsZero(err) // it may have gone since the last read
	}
	if obsolete || out.isOvertaken {
		return d.st.Update(ctx, "drop notification", func(tx *store.Tx) error {
			tx.Hint(d.wakeDue)
			if obsolete {
				return deleteNotification(tx, out.No)
			}
			return updateNotification(tx, Notification{No: out.No, State: Dead, Attempts: out.Attempts, Reached: out.Reached,
				LastError: new("not sent: " + outdated), EndedAt: new(tx.Now())})
		})
	}
	d.busy[channelNo] = true
	d.turn++
	d.last[channelNo] = d.turn
	d.wg.Go(func() {
		d.attempt(ctx, &out)
		d.freed <- channelNo
		wake.Hint(d.hint)
	})
	return nil
}

// attempt sends one message and records what became of it.
func (s *Service) attempt(ctx context.Context, out *Outgoing) {
	m := message(out.ID, out.CreatedAt, out.Subject, out.Body)
	m.Reached, m.fromCatchAll = out.Reached, out.fromCatchAll
	err := s.send(ctx, &out.Channel, m)
	if err != nil && ctx.Err() != nil {
		return
	}
	outcome := s.judge(out, err)
	s.opts.Observer.NotificationTried(out.Channel.Kind, outcome.name)
	s.keep(ctx, func(tx *store.Tx) error {
		if err := outcome.record(tx, out); err != nil || outcome.name != OutcomeSent {
			return err
		}
		return s.resendLost(tx, out.Channel.No)
	})
	s.hub.Wake(tried(out.Channel.ID))
}

const outdated = "a later message about the same problem has taken its place"

const unreadable = "the settings of this channel cannot be decrypted with the current master secret: set them again"

// send makes one attempt within its time. A panic of a sender is an error like another.
func (s *Service) send(ctx context.Context, c *Channel, m Message) (err error) {
	kind, err := s.kindOf(c)
	if err != nil {
		return &SendError{Msg: "this version does not know the channel's kind", Permanent: true}
	}
	settings, ok := kind.open(s.box, c)
	if !ok {
		return &SendError{Msg: unreadable, Permanent: true}
	}
	timeout := s.opts.SendTimeout
	if kind.ExtraTime != nil {
		timeout += kind.ExtraTime(settings)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer func() {
		if v := recover(); v != nil {
			err = &SendError{Msg: "the message could not be sent: internal error"}
		}
	}()
	if c.PersonNo != 0 {
		if err := s.st.View(ctx, func(tx store.Reader) error { return mayReachUser(tx, c, m) }); err != nil {
			return err
		}
	}
	// Masking at this last step covers every kind of channel, and the messages that an earlier version queued.
	m.Subject = s.opts.Redactor.Text(m.Subject)
	m.Text = s.opts.Redactor.Text(m.Text)
	if m.Body, err = s.opts.Redactor.EnvelopeBytes(m.Body); err != nil {
		return err
	}
	m.Owner = c.SettingsBy
	return kind.Send(ctx, settings, m)
}

// describe is what is stored and shown of an error: that of a SendError only, for others may tell too much.
func describe(err error) string {
	var e *SendError
	switch {
	case errors.As(err, &e):
		return cut(oneLine(e.Msg), maxError)
	case errors.Is(err, context.DeadlineExceeded):
		return "the receiver did not respond in time"
	}
	return "the message could not be sent"
}

// reached are the recipients that have a message after an attempt that ended in err.
func reached(before []string, err error) []string {
	var e *SendError
	if errors.As(err, &e) && len(e.Reached) > 0 {
		return e.Reached
	}
	return before
}

// keep writes an outcome down, again and again while the database is in trouble: a message whose attempt is not recorded
// would be sent again at once. When ctx ends it gives the write a moment more.
func (s *Service) keep(ctx context.Context, fn func(*store.Tx) error) {
	for n := 0; ; n++ {
		write, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxStorePause)
		err := s.st.Update(write, "notification attempt", fn)
		cancel()
		if err == nil || fault.Is(err, fault.NotFound) || ctx.Err() != nil {
			return
		}
		s.opts.Observer.NotifyTrouble("record an attempt", err)
		loop.Sleep(ctx, s.opts.Clock, loop.Backoff{Initial: storePause, Cap: maxStorePause}.Delay(n))
	}
}

const (
	firstBackoff = 10 * time.Second
	// maxBackoff is the longest wait of one message, and for what a receiver asks for.
	maxBackoff = time.Hour
	// maxPause is the longest wait of a channel that fails: how late it is seen that a receiver is well again.
	maxPause = 5 * time.Minute
	// maxWait is how long a message is tried, or waits for its channel to work.
	maxWait = 24 * time.Hour
	// outage is how many attempts in a row must fail until it is the channel that fails. Before, it may be the message.
	outage = 2
)

const expired = "not sent: its channel has been failing for a day"

// backoff is how long to wait after the attempt of that number: 10 s, 30 s, 90 s ... at most as long as said, each a fifth
// more or less.
func backoff(attempt int, most time.Duration, jitter float64) time.Duration {
	d := firstBackoff
	for i := 1; i < attempt && d < most; i++ {
		d *= 3
	}
	return time.Duration(float64(min(d, most)) * (0.8 + 0.4*jitter))
}

// at is when the channel may be tried. A channel that fails is, at the end of its pause, whether the time of one of its
// messages has come or not: who has waited longest is the probe, so that a message that no receiver would take keeps no
// other from being tried.
func (c *ChannelDue) at() time.Time {
	if c.Failures >= outage || c.RetryAt.After(c.First) {
		return c.RetryAt
	}
	return c.First
}

// outcome is what became of an attempt.
type outcome struct {
	name     string
	answered bool          // the receiver took or refused the message: the channel works
	wait     time.Duration // of the message until its next attempt, when failed
	pause    time.Duration // of the channel, when not answered
	error    *string
	reached  []string
}

func (s *Service) judge(out *Outgoing, err error) outcome {
	if err == nil {
		return outcome{name: OutcomeSent, answered: true}
	}
	jitter, msg := s.opts.Jitter(), describe(err)
	o := outcome{name: OutcomeFailed, wait: backoff(out.Attempts+1, maxBackoff, jitter),
		pause: backoff(out.Channel.Failures+1, maxPause, jitter), error: &msg, reached: reached(out.Reached, err)}
	if e, ok := errors.AsType[*SendError](err); ok {
		o.answered = e.Partial && e.RetryAfter == 0
		if e.Permanent {
			o.name, o.answered = OutcomeDead, true
		}
		asked := min(e.RetryAfter, maxBackoff)
		o.wait, o.pause = max(o.wait, asked), max(o.pause, asked)
	}
	if !s.opts.Clock.Now().Before(out.ExpiresAt) {
		o.name = OutcomeDead
	}
	return o
}

// record stores what became of the attempt, for the message and for its channel.
func (o *outcome) record(tx *store.Tx, out *Outgoing) error {
	now := tx.Now()
	n := Notification{No: out.No, Attempts: out.Attempts + 1, LastError: o.error, Reached: o.reached}
	switch o.name {
	case OutcomeSent:
		n.State, n.EndedAt = Delivered, &now
	case OutcomeDead:
		n.State, n.EndedAt = Dead, &now
	default:
		next := now.Add(o.wait)
		n.State, n.NextAttemptAt = Pending, &next
	}
	if err := updateNotification(tx, n); err != nil {
		return err
	}
	if n.State == Pending && len(n.Reached) == 0 {
		if err := holdBackLater(tx, n.No, *n.NextAttemptAt); err != nil {
			return err
		}
	}
	c := &out.Channel
	switch {
	case !o.answered:
		if err := channelFailed(tx, c.No, c.Failures, now.Add(o.pause)); err != nil {
			return err
		}
		return expireNotifications(tx, c.No, expired)
	case c.Failures > 0:
		// After an outage everything that waits goes out. After one failure the other message keeps its own wait: the
		// receiver may refuse only that one.
		return resumeChannel(tx, c.No, c.Failures >= outage)
	}
	return nil
}
