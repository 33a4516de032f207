package live

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// tab follows a page that shows a number. The tests run on the made-up time of synctest.
type tab struct {
	cost time.Duration // of a render
	size int
	has  string

	number, renders, updates, pings, bytes atomic.Int64
}

func (b *tab) html() []byte {
	return fmt.Appendf(nil, `<p id="p">%d%s</p>`, b.number.Load(), strings.Repeat(" ", b.size))
}

func (b *tab) open(t *testing.T, h *Hub) *tab {
	s, err := h.Open(t.Context(), strconv.Itoa(h.Len()))
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	t.Cleanup(func() { <-ended })
	render := func(context.Context) ([]byte, error) {
		html := b.html()
		b.renders.Add(1)
		<-time.After(b.cost)
		return html, nil
	}
	go func() { ended <- s.Follow(Page{Has: b.has, Render: render, Send: b.receive}) }()
	return b
}

func (b *tab) receive(event []byte) error {
	if b.bytes.Add(int64(len(event))); bytes.HasPrefix(event, []byte("event: ping")) {
		b.pings.Add(1)
	} else {
		b.updates.Add(1)
	}
	return nil
}

func TestBudgetsHoldUnderSteadyCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const seconds = 600
		h := NewHub()
		cheap, large := new(tab).open(t, h), (&tab{size: 200_000}).open(t, h)
		tabs := []*tab{cheap, large}
		for range 8 {
			tabs = append(tabs, (&tab{cost: 50 * time.Millisecond}).open(t, h))
		}
		for range seconds * 10 {
			for _, b := range tabs {
				b.number.Add(1)
			}
			h.Changed()
			<-time.After(time.Second / 10)
		}
		var busy time.Duration
		for _, b := range tabs {
			busy += b.cost * time.Duration(b.renders.Load())
			if b.pings.Load() < seconds/15 || b.updates.Load() < 20 {
				t.Errorf("a stream had only %d pings and %d updates", b.pings.Load(), b.updates.Load())
			}
		}
		if share := busy.Seconds() / seconds; share > 0.025 {
			t.Errorf("rendering took %.3f of the time", share)
		}
		if n := cheap.updates.Load(); n > 2*seconds+1 || n < 1.9*seconds {
			t.Errorf("a cheap page beside costly ones had %d updates in %d s", n, seconds)
		}
		if n := large.bytes.Load() / seconds; n > 64<<10 {
			t.Errorf("%d bytes a second", n)
		}
	})
}

func TestAStreamLooksAfterCommitsAndPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, b := NewHub(), &tab{cost: 2 * time.Millisecond}
		b.has = Digest(b.html())
		b.open(t, h)
		after := func(d time.Duration, what string, renders, updates int64) {
			t.Helper()
			if <-time.After(d); b.renders.Load() != renders || b.updates.Load() != updates {
				t.Fatalf("%s: %d renders and %d updates, want %d and %d", what, b.renders.Load(), b.updates.Load(), renders, updates)
			}
		}
		after(5*time.Second, "the browser has the page", 1, 0)
		h.Changed()
		after(time.Millisecond, "a commit", 2, 0)
		b.number.Add(1)
		h.Changed()
		after(time.Second, "a commit during the render", 3, 1)
		b.number.Add(1)
		after(10*time.Second, "a change in memory", 4, 2)
	})
}

func TestStreamsAreBounded(t *testing.T) {
	h := NewHub()
	var streams []*Stream
	for i := range maxStreams + 1 {
		s, err := h.Open(t.Context(), strconv.Itoa(i%maxStreams/maxOfSession))
		if err != nil {
			t.Fatal(err)
		}
		streams = append(streams, s)
	}
	for i, s := range streams {
		if moved := errors.Is(context.Cause(s.ctx), ErrMoved); moved != (i == 0) {
			t.Errorf("stream %d: moved is %t", i, moved)
		}
	}
	if _, err := h.Open(t.Context(), "another"); !errors.Is(err, errFull) {
		t.Errorf("one too many: %v", err)
	}
	streams[1].Close()
	if _, err := h.Open(t.Context(), "another"); err != nil {
		t.Errorf("after one has closed: %v", err)
	}
}
