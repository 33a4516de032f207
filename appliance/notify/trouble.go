package notify

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

const (
	// troubleWrite is how long collecting a trouble waits for the database before it is told directly.
	troubleWrite = 3 * time.Second
	// directTries and directPause are the persistence of messages that the outbox cannot hold.
	directTries = 3
	directPause = 5 * time.Second
)

// Trouble reports an event of the server: through the outbox, or directly when the database takes no write.
func (s *Service) Trouble(ctx context.Context, c *condition.Condition, text string) {
	write, cancel := context.WithTimeout(ctx, troubleWrite)
	defer cancel()
	if err := s.follow(write); err != nil { // what is in memory is better than nothing
		s.opts.Observer.NotifyTrouble("read the rules again", err)
	}
	err := s.st.Update(write, "system trouble", func(tx *store.Tx) error { return s.Began(tx, ServerTrouble(c, text)) })
	if err != nil && ctx.Err() == nil {
		s.opts.Observer.NotifyTrouble("collect a trouble", err)
		s.Direct(c, text)
	}
}

// directSends are the messages that are sent without the outbox.
type directSends struct {
	wg sync.WaitGroup
}

// Direct sends a trouble from memory to the channels of every rule that it fits, in the background, a few times at most:
// nothing of it is stored. It does not block. WaitDirect waits for it.
func (s *Service) Direct(c *condition.Condition, text string) {
	o := ServerTrouble(c, text)
	o.At = s.opts.Clock.Now()
	for _, r := range s.directRules(&o) {
		s.directTo(r, &o)
	}
}

func (s *Service) directTo(r IndexRow, o *Occurrence) {
	for _, c := range r.Channels {
		g := Group{RuleName: r.RuleName, RuleID: r.RuleID, ProjectID: r.ProjectID, ProjectSlug: r.ProjectSlug, Trigger: o.Trigger,
			Key: o.key(), Collected: 1, FirstAt: o.At, LastAt: o.At}
		b := s.bodyOf(&g, o.asSample(), mustID(), o.At)
		s.direct.wg.Go(func() { s.sendDirect(&c, b) })
	}
}

func (s *Service) sendDirect(c *Channel, b *body) {
	subject, content, err := encodeBody(b.Subject, b)
	if err != nil {
		return
	}
	m := message(uuid.MustParse(b.ID), b.Timestamp, subject, content)
	for try := 1; ; try++ {
		err := s.send(context.Background(), c, m)
		if err == nil {
			s.opts.Observer.NotificationTried(c.Kind, OutcomeSent)
			return
		}
		s.opts.Observer.NotifyTrouble("send a trouble directly", fmt.Errorf("channel %s: %s", c.Name, describe(err)))
		pause, last := directPause, try == directTries
		if e := (*SendError)(nil); errors.As(err, &e) {
			pause, last = max(pause, min(e.RetryAfter, maxBackoff)), last || e.Permanent
		}
		if last {
			s.opts.Observer.NotificationTried(c.Kind, OutcomeDead)
			return
		}
		s.opts.Observer.NotificationTried(c.Kind, OutcomeFailed)
		m.Reached = reached(m.Reached, err)
		loop.Sleep(context.Background(), s.opts.Clock, pause)
	}
}

// WaitDirect waits until what Direct has begun is done, or ctx ends. Nothing may call Direct meanwhile.
func (s *Service) WaitDirect(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		s.direct.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
