// Package live keeps open pages up to date. A page's stream renders it again after commits, and sends the smallest elements with
// an id that have changed. It knows nothing of what a page shows.
//
// A stream has no cursor. It compares what is with what the browser has, so nothing can be missed: after a lost connection, a
// restart or a restored database, the browser's digest either fits or the page is sent whole.
package live

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/kit/fault"
)

const (
	// maxOfSession leaves two of the six connections that a browser opens to a host for loading pages.
	maxOfSession = 4
	maxStreams   = 256
)

// ErrMoved ends the oldest stream of a session that has opened one too many.
var ErrMoved = errors.New("live in a newer tab")

var errFull = &fault.Error{Code: fault.Unavailable, Msg: "too many live pages are open", Retry: 30 * time.Second}

// Hub holds the open streams. Safe for concurrent use.
type Hub struct {
	turn chan struct{} // held while rendering: streams use one reader of the database, and none pays for waiting behind another

	mu      sync.Mutex
	streams []*Stream     // oldest first
	changed chan struct{} // closed by the next commit; nil while nobody has asked
}

// NewHub returns a hub without streams.
func NewHub() *Hub { return &Hub{turn: make(chan struct{}, 1)} }

// Changed says that something was committed. It returns at once.
func (h *Hub) Changed() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.changed != nil {
		close(h.changed)
		h.changed = nil
	}
}

func (h *Hub) nextChange() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.changed == nil {
		h.changed = make(chan struct{})
	}
	return h.changed
}

// Len is the number of open streams.
func (h *Hub) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.streams)
}

// Open gives a session one more stream, which ends with ctx. The caller must Close it.
func (h *Hub) Open(ctx context.Context, session string) (*Stream, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	own := slices.DeleteFunc(slices.Clone(h.streams), func(s *Stream) bool { return s.session != session })
	if len(own) >= maxOfSession {
		h.remove(own[0], ErrMoved)
	}
	if len(h.streams) >= maxStreams {
		return nil, errFull
	}
	s := &Stream{hub: h, session: session}
	s.ctx, s.end = context.WithCancelCause(ctx)
	h.streams = append(h.streams, s)
	return s, nil
}

func (h *Hub) remove(s *Stream, cause error) {
	s.end(cause)
	h.streams = slices.DeleteFunc(h.streams, func(other *Stream) bool { return other == s })
}
