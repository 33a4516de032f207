package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

const (
	// heartbeat is the longest silence of a followed stream, and how often its caller's key is presented again.
	heartbeat = 15 * time.Second
	// streamBuffer is what is gathered before it is written.
	streamBuffer = 32 << 10
)

// cursorHeader tells where a stream begins: whoever asked for new records only can go on from there when the connection
// is lost before the first.
const cursorHeader = "X-Signalbox-Cursor"

// Reasons of a gap: records between the position asked for and the next record may be missing.
const (
	gapEpoch  = "epoch"     // the cursor is of another database, or of this one before it was restored
	gapAhead  = "ahead"     // the cursor lies beyond the head
	gapPruned = "retention" // retention removed records after the cursor
)

// stream is what all streams of the API share: NDJSON (one record a line), a cursor, gaps and the heartbeat.
type stream struct {
	api    *API
	call   *call
	follow bool

	header http.Header
	out    *transport.Stream
	enc    *json.Encoder
	pos    int64
	reason string // of a gap that is not announced yet
	timer  clock.Timer
	proved time.Time // when the caller's key was last presented
}

// withStream runs serve as one of the caller's streams. serve reads first, and then either fails or calls answer.
func (a *API) withStream(w http.ResponseWriter, c *call, follow bool, serve func(context.Context, *stream) error) error {
	done, err := a.streams.take(c.who.ID)
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := transport.Parked(c.Context())
	defer cancel()
	follow = follow && c.Method != http.MethodHead // it would wait for a body that nobody reads
	s := &stream{api: a, call: c, follow: follow, header: w.Header(), proved: a.opts.Clock.Now()}
	s.out = transport.NewStream(w, transport.StreamOptions{Wrote: func() { s.timer.Reset(heartbeat) }})
	s.enc = json.NewEncoder(s.out)
	s.enc.SetEscapeHTML(false)
	err = serve(ctx, s)
	if err != nil && errors.Is(context.Cause(ctx), transport.ErrDraining) {
		return &fault.Error{Code: fault.Unavailable, Msg: "the server is draining", Retry: time.Second}
	}
	return err
}

// answer writes the header and lets run write the records. A stream that failed or lost its right is cut off. One that is
// whole, or that a drain ended, ends cleanly.
func (s *stream) answer(ctx context.Context, run func() error) {
	s.header.Set("X-Content-Type-Options", "nosniff")
	s.header.Set(cursorHeader, s.api.streamCursor(s.pos))
	s.out.Begin("application/x-ndjson", "no-store")
	s.timer = s.api.opts.Clock.NewTimer(heartbeat)
	defer s.timer.Stop()
	if err := run(); err != nil && (ctx.Err() == nil || s.call.right.Lost() != nil) {
		s.api.cutOff(s.call, err)
	}
}

// add gathers a record, and sends when the buffer is full.
func (s *stream) add(record any) error {
	if err := s.enc.Encode(record); err != nil || s.out.Buffered() < streamBuffer {
		return err
	}
	return s.out.Flush()
}

// announceGap adds the record of a gap that ends at the position, if there is a gap.
func (s *stream) announceGap(pos int64) error {
	reason := s.reason
	if reason == "" {
		return nil
	}
	s.reason = ""
	return s.add(shape.GapRecord{Type: "gap", Cursor: s.api.streamCursor(pos), Reason: reason})
}

// wait returns when the log may have grown, keeping the connection alive meanwhile.
func (s *stream) wait(ctx context.Context, hint <-chan struct{}) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-hint:
			return nil
		case <-s.timer.C():
			s.timer.Reset(heartbeat)
			if err := s.prove(ctx); err != nil {
				return err
			}
			s.out.Add([]byte("\n"))
			if err := s.out.Flush(); err != nil {
				return err
			}
		}
	}
}

// prove presents the caller's key once a heartbeat, so that a key which only follows a stream still shows as in use. The
// end of the right does not wait for it: see serveHeld.
func (s *stream) prove(ctx context.Context) error {
	now := s.api.opts.Clock.Now()
	if now.Sub(s.proved).Abs() < heartbeat {
		return nil
	}
	s.proved = now
	_, err := s.api.admit(s.call.route, s.call.WithContext(ctx))
	return err
}
