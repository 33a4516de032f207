package bridge_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

var (
	errDown = errors.New("connection refused")
	errLost = errors.New("the response was lost") // after the service has acted
)

// service is a chat service with one channel, which does the least that chat.Service promises: it looks for a key only if asked
// to, and delivers every event twice.
type service struct {
	mu      sync.Mutex
	batches []chat.Batch
	posts   []chat.Outgoing // by id; the text of a file is its content
	faults  []error         // of the next calls
	current chat.Event      // of any message; zero if it cannot be had
	edits   int
	down    bool
	stalled bool // nothing arrives, not even an error
	changed chan struct{}
}

// set changes the service and wakes its receiver.
func (s *service) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *service) sent() (posts []chat.Outgoing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.posts), func(m chat.Outgoing) bool { return m.Text == "" })
}

func (s *service) call(do func()) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return errDown
	}
	if len(s.faults) > 0 {
		err, s.faults = s.faults[0], s.faults[1:]
	}
	if err == nil || err == errLost {
		do()
	}
	return err
}

// session is the service as the account that a token names before its dash.
type session struct {
	*service
	token string
}

func (s session) Identify(context.Context) (chat.User, error) {
	id, _, _ := strings.Cut(s.token, "-")
	return chat.User{ID: id}, s.call(func() {})
}

func (s *service) Join(_ context.Context, name string) (c chat.Channel, err error) {
	err = s.call(func() { c = chat.Channel{ID: name, Name: name, Private: true, Cursor: strconv.Itoa(len(s.batches))} })
	return c, err
}

func (s *service) Receive(ctx context.Context, subscriptions []chat.Subscription, inbox chat.Inbox) error {
	next, _ := strconv.Atoi(subscriptions[0].Cursor)
	var confirm []func()
	for {
		s.mu.Lock()
		batches, down, stalled, changed := s.batches[next:], s.down, s.stalled, s.changed
		s.mu.Unlock()
		if down {
			return errDown
		}
		if stalled {
			batches = nil
		}
		for _, b := range batches {
			next++
			b.ChannelID, b.Cursor, b.Events = subscriptions[0].ChannelID, strconv.Itoa(next), slices.Repeat(b.Events, 2)
			if err := inbox.Store(ctx, b); err != nil {
				return err
			}
		}
		inbox.Connected()
		for ; len(confirm) > 0 && !stalled; confirm = confirm[1:] {
			confirm[0]()
		}
		select {
		case done := <-inbox.Checks():
			confirm = append(confirm, done)
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *service) Send(_ context.Context, m chat.Outgoing) (id string, err error) {
	if m.Upload != nil {
		file, err := m.Upload.Open()
		if err != nil {
			return "", err
		}
		defer file.Close()
		content, _ := io.ReadAll(file)
		m.Text = string(content)
	}
	err = s.call(func() {
		// A stored post's FirstAttempt is when it arrived. The room's times can be a second ahead.
		i := slices.IndexFunc(s.posts, func(p chat.Outgoing) bool {
			return p.Key == m.Key && !m.FirstAttempt.IsZero() && m.FirstAttempt.Sub(p.FirstAttempt) <= time.Second
		})
		if i < 0 {
			m.FirstAttempt = time.Now()
			i, s.posts = len(s.posts), append(s.posts, m)
		}
		id = strconv.Itoa(i)
	})
	return id, err
}

func (s *service) Edit(_ context.Context, id string, m chat.Outgoing) error {
	i, err := strconv.Atoi(id)
	if err != nil {
		return fmt.Errorf("%w: not your message", chat.ErrRejected)
	}
	return s.call(func() {
		s.posts[i].Text = m.Text
		s.edits++
	})
}

func (s *service) Delete(ctx context.Context, _, id string) error {
	return s.Edit(ctx, id, chat.Outgoing{})
}

// slowFile yields a byte every five seconds.
type slowFile struct {
	ctx    context.Context
	left   int
	stalls bool // in place of its end
}

func (f *slowFile) Read(p []byte) (int, error) {
	if f.left == 0 && !f.stalls {
		return 0, io.EOF
	}
	var next <-chan time.Time
	if f.left > 0 {
		next = time.After(5 * time.Second)
	}
	select {
	case <-next:
		f.left--
		return copy(p, "x"), nil
	case <-f.ctx.Done():
		return 0, f.ctx.Err()
	}
}

func (s *service) Download(ctx context.Context, f chat.File) (io.ReadCloser, error) {
	switch f.Handle {
	case "unreachable":
		return nil, errDown
	case "limited":
		return nil, &chat.RateLimitError{RetryAfter: time.Hour}
	case "hanging":
		<-ctx.Done()
		return nil, ctx.Err()
	case "stalling":
		return io.NopCloser(&slowFile{ctx: ctx, stalls: true}), nil
	case "slow":
		return io.NopCloser(&slowFile{ctx: ctx, left: 10}), nil
	}
	return io.NopCloser(strings.NewReader(f.Handle)), s.call(func() {})
}

func (s *service) Current(context.Context, string, string) (e chat.Event, err error) {
	err = s.call(func() { e = s.current })
	if err == nil && e.MessageID == "" {
		err = chat.ErrRejected
	}
	return e, err
}

// Corrections reaches back to before the cursor, as Matrix does.
func (s *service) Corrections(context.Context, chat.Subscription) (events []chat.Event, err error) {
	err = s.call(func() {
		for _, b := range s.batches {
			events = append(events, b.Events...)
		}
	})
	return slices.DeleteFunc(events, func(e chat.Event) bool { return e.Kind == chat.Posted }), err
}
