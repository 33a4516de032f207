package transport

import (
	"errors"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

// streamCalls notes what a Stream does to its response, and fails at one of the calls.
type streamCalls struct {
	*httptest.ResponseRecorder
	calls  []string
	failAt string
}

func (c *streamCalls) note(call string) error {
	if c.calls = append(c.calls, call); call == c.failAt {
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (c *streamCalls) Write(p []byte) (int, error) { return len(p), c.note(string(p)) }
func (c *streamCalls) FlushError() error           { return c.note("flush") }

func TestStreamSendsWhatItGathered(t *testing.T) {
	pieces := StreamOptions{Piece: 3}
	for name, tc := range map[string]struct {
		opts         StreamOptions
		failAt, want string
	}{
		"at once":       {StreamOptions{}, "", "abcd wrote flush e wrote flush"},
		"in pieces":     {pieces, "", "abc d wrote flush e wrote flush"},
		"a write fails": {pieces, "abc", "abc"},
		"a flush fails": {pieces, "flush", "abc d wrote flush"},
	} {
		w := &streamCalls{ResponseRecorder: httptest.NewRecorder(), failAt: tc.failAt}
		tc.opts.Wrote = func() { _ = w.note("wrote") }
		s := NewStream(w, tc.opts)
		s.Add([]byte("ab"))
		for _, text := range []string{"cd", "e"} {
			s.Add([]byte(text))
			if err := s.Flush(); (err != nil) != (tc.failAt != "") || !errors.Is(s.Err(), err) {
				t.Errorf("%s: Flush is %v, Err is %v", name, err, s.Err())
			}
		}
		if got := strings.Join(w.calls, " "); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestStreamSendsItsHeaderBeforeAnyRecord(t *testing.T) {
	w := httptest.NewRecorder()
	s := NewStream(w, StreamOptions{Wrote: func() { t.Error("nothing was written") }})
	s.Begin("text/event-stream", "no-store")
	if err := s.Flush(); err != nil || !w.Flushed {
		t.Fatalf("flushed %t: %v", w.Flushed, err)
	}
	for name, want := range map[string]string{"Content-Type": "text/event-stream", "Cache-Control": "no-store", "X-Accel-Buffering": "no"} {
		if got := w.Result().Header.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestStreamKeepsOnlyASmallBuffer(t *testing.T) {
	for size, kept := range map[int]bool{10: true, 1000: false} {
		s := NewStream(httptest.NewRecorder(), StreamOptions{Keep: 100})
		s.Add(make([]byte, size))
		if err := s.Flush(); err != nil || s.Buffered() != 0 || (cap(s.buf) > 0) != kept {
			t.Errorf("after %d bytes: %d of %d are left, %v", size, s.Buffered(), cap(s.buf), err)
		}
	}
}
