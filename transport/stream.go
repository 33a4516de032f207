package transport

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
)

// StreamOptions are what differs between the streamed answers.
type StreamOptions struct {
	Piece int    // most bytes of one write, each of which has Front.WriteTimeout; 0 is no limit
	Keep  int    // largest buffer that outlives a Flush; 0 is 256 KiB
	Wrote func() // called when Flush has written bytes, before it flushes them; may be nil
}

// Stream writes an answer that goes on, SSE or NDJSON. It gathers bytes until Flush and sends them through the
// ResponseWriter, so that under Guarded the right is checked between reading and sending. It belongs to the request's goroutine.
type Stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	opts    StreamOptions
	buf     []byte
	err     error
}

// NewStream sends nothing yet: until Begin the request can still be refused.
func NewStream(w http.ResponseWriter, o StreamOptions) *Stream {
	o.Keep = cmp.Or(o.Keep, 256<<10)
	return &Stream{w: w, control: http.NewResponseController(w), opts: o}
}

// Begin answers 200 and asks proxies not to buffer. Set other headers before.
func (s *Stream) Begin(contentType, cacheControl string) {
	h := s.w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Cache-Control", cacheControl)
	h.Set("X-Accel-Buffering", "no")
	s.w.WriteHeader(http.StatusOK)
}

// Add gathers p for the next Flush.
func (s *Stream) Add(p []byte) { s.buf = append(s.buf, p...) }

// Write is Add for encoders. It never fails.
func (s *Stream) Write(p []byte) (int, error) {
	s.Add(p)
	return len(p), nil
}

// Buffered returns how many bytes are gathered.
func (s *Stream) Buffered() int { return len(s.buf) }

// Flush sends what is gathered, or just the header. After a failure it sends nothing more, since that would hide a gap.
func (s *Stream) Flush() error {
	if s.err == nil {
		s.err = s.send()
	}
	if s.buf = s.buf[:0]; cap(s.buf) > s.opts.Keep { // one large record must not stay for the life of the stream
		s.buf = nil
	}
	return s.err
}

func (s *Stream) send() error {
	if len(s.buf) > 0 {
		for piece := range slices.Chunk(s.buf, cmp.Or(s.opts.Piece, len(s.buf))) {
			if _, err := s.w.Write(piece); err != nil {
				return err
			}
		}
		if s.opts.Wrote != nil {
			s.opts.Wrote()
		}
	}
	if err := s.control.Flush(); !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// Err returns why a Flush failed, or nil.
func (s *Stream) Err() error { return s.err }
