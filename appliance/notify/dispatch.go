package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

const (
	// maxPending is how many messages wait for one channel; what comes after them is dead at once.
	maxPending = 1000
	groupBatch = 50 // groups of one transaction
	// storePause is how soon the dispatcher tries the database again after trouble, doubling up to maxStorePause.
	storePause    = time.Second
	maxStorePause = 30 * time.Second
	maxError      = 500
)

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

// Run speaks for due groups and sends due messages until ctx ends: it sleeps until the earliest of them is due, and wakes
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
	earlier := func(t time.Time) {
		if !t.IsZero() && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	if err := d.follow(ctx); err != nil {
		return next, err
	}
	group, err := d.speak(ctx)
	if err != nil {
		return next, err
	}
	earlier(group)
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
			earlier(c.at())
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

// speak turns due groups into messages and returns when the next group is due.
func (s *Service) speak(ctx context.Context) (next time.Time, err error) {
	for {
		var now time.Time
		err := s.st.View(ctx, func(tx store.Reader) (err error) {
			now = tx.Now()
			next, err = nextGroup(tx)
			return err
		})
		if err != nil || next.IsZero() || next.After(now) {
			return next, err
		}
		if err := s.st.Update(ctx, "notifications", s.speakBatch); err != nil {
			return next, err
		}
	}
}

func (s *Service) speakBatch(tx *store.Tx) error {
	if err := s.collectUnnamed(tx); err != nil {
		return err
	}
	groups, err := dueGroups(tx, tx.Now(), groupBatch)
	if err != nil {
		return err
	}
	for i := range groups {
		g := &groups[i]
		if g.Collected == 0 { // silent for the whole time: what comes now is new
			if err := forgetGroup(tx, g.RuleNo, g.Key); err != nil {
				return err
			}
			continue
		}
		if err := s.enqueue(tx, g); err != nil {
			return err
		}
		if err := groupTold(tx, g.RuleNo, g.Key, tx.Now().Add(g.Silence)); err != nil {
			return err
		}
	}
	return nil
}

// addToOutbox stores a message as pending, by default due now, or as dead if its channel is full.
func addToOutbox(tx *store.Tx, n Notification, ruleNo, channelNo int64) error {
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
	return insertNotification(tx, n, ruleNo, channelNo)
}

// launch begins the attempt of the channel's first message.
func (d *dispatcher) launch(ctx context.Context, channelNo int64) error {
	var out Outgoing
	var obsolete, overtaken bool
	err := d.st.View(ctx, func(tx store.Reader) (err error) {
		out, err = nextOf(tx, channelNo)
		if err != nil {
			return err
		}
		obsolete, err = out.isObsolete(tx)
		if err != nil {
			return err
		}
		overtaken, err = isOvertaken(tx, out.No)
		if err != nil {
			return err
		}
		return out.restrict(tx)
	})
	if fault.Is(err, fault.NotFound) { // gone between two looks
		return nil
	}
	if err != nil {
		return err
	}
	if obsolete {
		return d.st.Update(ctx, "drop notification", func(tx *store.Tx) error {
			tx.Hint(d.wakeDue)
			return deleteNotification(tx, out.No)
		})
	}
	if overtaken {
		return d.st.Update(ctx, "drop notification", func(tx *store.Tx) error {
			tx.Hint(d.wakeDue)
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
		select {
		case d.hint <- struct{}{}:
		default:
		}
	})
	return nil
}

// attempt sends one message and records what became of it.
func (s *Service) attempt(ctx context.Context, out *Outgoing) {
	m := message(out.ID, out.CreatedAt, out.Subject, out.Body)
	m.Reached = out.Reached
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
	m.Owner, m.fromCatchAll = c.SettingsBy, s.isCatchAll(m.ruleID)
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
