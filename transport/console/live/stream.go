package live

import (
	"bytes"
	"cmp"
	"context"
	"strconv"
	"time"
)

// pingEvery is how often a stream shows that it is alive. It then also looks at its page, for what changes without a commit.
const pingEvery = 15 * time.Second

// Event is a server-sent event. One without a name is an update, and its ID the digest of the page after it.
type Event struct {
	Name, ID string
	Data     []byte
}

// Bytes is the event on the wire.
func (e Event) Bytes() []byte {
	var out []byte
	if e.Name != "" {
		out = append(out, "event: "+e.Name+"\n"...)
	}
	if e.ID != "" {
		out = append(out, "id: "+e.ID+"\n"...)
	}
	// A carriage return ends a line here too, so users' text could else write fields. HTML reads both forms as a line feed.
	data := bytes.ReplaceAll(bytes.ReplaceAll(e.Data, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	for line := range bytes.SplitSeq(data, []byte("\n")) {
		out = append(append(append(out, "data: "...), line...), '\n')
	}
	return append(out, '\n')
}

// Page is what a stream follows.
type Page struct {
	Has    string                                // digest of what the browser has
	Render func(context.Context) ([]byte, error) // its outermost elements must always have the same ids
	Send   func([]byte) error
}

// Stream follows one page. It belongs to the request's goroutine.
type Stream struct {
	hub     *Hub
	session string
	ctx     context.Context
	end     context.CancelCauseFunc
	shown   shown
	pace    pace
}

// Close frees the stream's place.
func (s *Stream) Close() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.hub.remove(s, nil)
}

// Follow sends updates until the stream ends, and returns why. The first ping says that the page is up to date. A ping's data
// is the seconds between updates, which grow when the budget is used up.
func (s *Stream) Follow(p Page) error {
	pings := time.NewTicker(pingEvery)
	defer pings.Stop()
	var (
		pause time.Duration
		// One of these three is waited for, in this order.
		turn    = s.hub.turn
		rested  <-chan time.Time
		changed <-chan struct{}

		next <-chan struct{}
	)
	ping := func() error {
		return p.Send(Event{Name: "ping", Data: strconv.AppendInt(nil, int64(pause.Seconds()), 10)}.Bytes())
	}
	for {
		var err error
		select {
		case <-s.ctx.Done():
		case turn <- struct{}{}:
			first := s.shown == nil
			next = s.hub.nextChange() // before reading, so that no commit falls in between
			var update []byte
			if update, pause, err = s.look(p); len(update) > 0 {
				err = p.Send(update)
			}
			if err == nil && first {
				err = ping()
			}
			turn, rested = nil, time.After(pause)
		case <-rested:
			rested, changed = nil, next
		case <-changed:
			changed, turn = nil, s.hub.turn
		case <-pings.C:
			if changed != nil {
				changed, turn = nil, s.hub.turn
			}
			if s.shown != nil {
				err = ping()
			}
		}
		if err = cmp.Or(context.Cause(s.ctx), err); err != nil {
			return err
		}
	}
}

// look renders the page in the stream's turn, and gives the turn back before anything is written to a browser that may be slow.
func (s *Stream) look(p Page) (update []byte, pause time.Duration, err error) {
	defer func() { <-s.hub.turn }()
	start := time.Now()
	html, err := p.Render(s.ctx)
	if err != nil {
		return nil, 0, err
	}
	partials, after := s.shown.update(html)
	if len(partials) > 0 {
		if digest := Digest(html); s.shown != nil || digest != p.Has {
			update = Event{ID: digest, Data: partials}.Bytes()
		}
	}
	s.shown = after
	return update, s.pace.pause(time.Now(), time.Since(start), len(update), s.hub.Len()), nil
}
