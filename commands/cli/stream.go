package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

const (
	// maxStreamLine bounds one record: a command whose result is at its cap, with room for JSON escapes.
	maxStreamLine = 16 << 20
	// streamSilence ends a connection on which not even a heartbeat came; the server sends one every 15 seconds.
	streamSilence = 45 * time.Second
	// slowestRetry is how many times the first pause the pause between reconnects grows to.
	slowestRetry = 20
)

// cursorHeader tells where a stream that was asked for from now on begins. Without it, what happens between a connection
// lost before its first record and the next one could not be asked for.
const cursorHeader = "X-Signalbox-Cursor"

// StreamRecord is one line of any stream: a transition, and what other kinds of record have beside or in place of its
// fields. Raw is the whole line, for --json.
type StreamRecord struct {
	shape.TransitionRecord
	Event   json.RawMessage       `json:"event"` // transition: a word; event: the event
	Command Record[shape.Command] `json:"command"`
	Item    json.RawMessage       `json:"item"`
	Reason  string                `json:"reason"` // of a gap
	More    bool                  `json:"more"`   // of a job: another record follows at once
	Raw     []byte                `json:"-"`
}

// ErrStop is returned by a stream's handler to end it without an error.
var ErrStop = errors.New("stream: enough")

// Stream follows one NDJSON route. It reconnects by itself and goes on after the last cursor it handed out, so its caller
// sees each record once, or a gap record where the server no longer has what came between.
type Stream struct {
	Client *Client
	Path   string
	Query  url.Values
	Cursor string
	Follow bool
	Delay  time.Duration // first pause before reconnecting
	// Opened is called after each connect, when the server has settled where the stream starts; nil: nothing to do. What
	// it reads of the server's state covers all that comes before that place.
	Opened func(ctx context.Context) error
	Notice func(format string, args ...any)
	// Reached is called once, when the server first accepted the stream; nil: nothing to do.
	Reached func()
	// explain may put a refusal of the stream in clearer words; nil: it stands as it is.
	explain func(ctx context.Context, err error) error
}

// Run calls handle for each record until the stream ends (Follow off), handle returns an error, or ctx ends. A lost
// connection is an error only while nothing has been reached yet. It returns ctx.Err() when ctx ended it.
func (s *Stream) Run(ctx context.Context, handle func(*StreamRecord) error) error {
	reached := false
	pauses := loop.Backoff{Initial: s.Delay, Cap: s.Delay * slowestRetry}
	for n := 0; ; n++ {
		before := s.Cursor
		connected, err := s.once(ctx, handle)
		reached = reached || connected
		switch {
		case errors.Is(err, ErrStop):
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil && !s.Follow:
			return nil
		case err != nil && (!reached || !worthReconnecting(err)):
			return err
		}
		if s.Cursor != before || connected {
			n = 0
		}
		if reached && s.Cursor == "" && s.Opened == nil {
			s.Notice("gap: the server sent no starting cursor; records are missed until the stream reconnects")
		}
		pause := pauses.Jittered(n, rand.Float64())
		var api *APIError
		if errors.As(err, &api) && api.Fault.Retry > pause {
			pause = api.Fault.Retry
		}
		if err == nil {
			err = errors.New("the server ended the stream")
		}
		s.Notice("%v; reconnecting in %s", err, pause.Round(time.Millisecond))
		if !loop.Sleep(ctx, clock.System(), pause) {
			return ctx.Err()
		}
	}
}

// worthReconnecting tells passing trouble from a refusal that will be the same next time.
func worthReconnecting(err error) bool {
	if _, ok := errors.AsType[*UnreachableError](err); ok {
		return true
	}
	var api *APIError
	return errors.As(err, &api) && (api.Status >= 500 || api.Fault.Code == fault.RateLimited)
}

var errSilent = errors.New("no heartbeat from the server")

// once runs one connection. connected says that the server accepted the stream.
func (s *Stream) once(ctx context.Context, handle func(*StreamRecord) error) (connected bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(max(s.Client.Timeout, streamSilence), func() { cancel(ErrAnswerTimeout) })
	defer watchdog.Stop()

	query := url.Values{}
	maps.Copy(query, s.Query)
	maps.Copy(query, bind.Values(shape.StreamQuery{Cursor: shape.StreamCursor(s.Cursor), Follow: &s.Follow}))
	resp, err := s.Client.Send(ctx, http.MethodGet, s.Path, query, nil)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		body, readErr := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
		if readErr != nil {
			return false, s.Client.TransportError(ctx, readErr)
		}
		err = s.Client.Refusal(resp, body)
		if s.explain != nil {
			err = s.explain(ctx, err)
		}
		return false, err
	}
	if s.Cursor == "" {
		s.Cursor = resp.Header.Get(cursorHeader)
	}
	if s.Reached != nil {
		s.Reached()
		s.Reached = nil
	}
	if s.Opened != nil {
		if err := s.Opened(ctx); err != nil {
			return true, err
		}
	}
	reader := bufio.NewReaderSize(resp.Body, 64<<10)
	for {
		watchdog.Reset(streamSilence)
		line, err := readLine(reader)
		watchdog.Stop()
		if err == io.EOF {
			return true, nil
		}
		if err != nil {
			if cause := context.Cause(ctx); errors.Is(cause, ErrAnswerTimeout) {
				return true, &UnreachableError{Target: s.Client.Target, Hint: s.Client.Hint, Err: errSilent}
			}
			return true, s.Client.TransportError(ctx, err)
		}
		if len(line) == 0 {
			continue // heartbeat
		}
		if err := s.take(line, handle); err != nil {
			return true, err
		}
	}
}

func (s *Stream) take(line []byte, handle func(*StreamRecord) error) error {
	rec := &StreamRecord{Raw: line}
	if line[0] != '{' {
		return errors.New("read stream record: not a JSON object")
	}
	if err := json.Unmarshal(line, rec); err != nil {
		return fmt.Errorf("read stream record: %w", err)
	}
	err := handle(rec)
	if err == nil || errors.Is(err, ErrStop) {
		// Only now: a record whose handling failed is to come again on resume.
		if rec.Cursor != "" {
			s.Cursor = rec.Cursor
		}
	}
	return err
}

// readLine returns a complete line without its end. What stands before EOF without a line end was cut off by a lost
// connection: it is dropped, the resume brings it whole.
func readLine(r *bufio.Reader) ([]byte, error) {
	var line []byte
	for {
		part, err := r.ReadSlice('\n')
		line = append(line, part...)
		if len(line) > maxStreamLine {
			return nil, fmt.Errorf("stream record is larger than %d bytes", maxStreamLine)
		}
		switch {
		case err == nil:
			return bytes.TrimSpace(line), nil
		case errors.Is(err, bufio.ErrBufferFull):
		case err == io.EOF && len(line) > 0:
			return nil, io.ErrUnexpectedEOF
		default:
			return nil, err
		}
	}
}

// NDJSON writes the record as it came, with the schema version in front.
func (p *Printer) NDJSON(rec *StreamRecord) error {
	p.Wrote = true
	rest := bytes.TrimSpace(rec.Raw[1:])
	line := fmt.Appendf(nil, `{"schema_version":%d`, schemaVersion)
	if rest[0] != '}' {
		line = append(line, ',')
	}
	return p.WriteLine(append(line, rest...))
}

// PrintRecord writes a record as JSON, reports a gap, or else calls text.
func (o *Options) PrintRecord(rec *StreamRecord, text func(*Options, *StreamRecord) error) error {
	switch {
	case o.JSON:
		return o.Out.NDJSON(rec)
	case rec.Type == "gap":
		o.Out.Say("gap: %s", GapText(rec.Reason))
		return nil
	}
	return text(o, rec)
}

// Follow runs a stream for a command that prints it: it counts to limit (0: no limit), and tells where to resume. The
// user's interrupt is the normal end of a followed stream and no error.
func (o *Options) Follow(ctx context.Context, s *Stream, limit int, show func(*StreamRecord) error) error {
	s.Delay, s.Notice = o.RetryDelay, o.Out.Say
	ctx, stop := UntilInterrupt(ctx)
	defer stop()
	seen := 0
	accepted := false
	s.Reached = func() {
		accepted = true
		if o.Stdio.IsTerminal && s.Follow {
			o.Out.Say("waiting; press Ctrl-C to stop")
		}
	}
	err := s.Run(ctx, func(rec *StreamRecord) error {
		if err := show(rec); err != nil {
			return err
		}
		if rec.Type == "gap" {
			return nil
		}
		seen++
		if limit > 0 && seen >= limit {
			return ErrStop
		}
		return nil
	})
	if s.Cursor != "" && accepted { // a cursor that was refused is no place to resume from
		o.Out.Say("cursor: %s", s.Cursor)
	}
	if errors.Is(err, context.Canceled) && s.Follow {
		return nil
	}
	return err
}

// GapText says in a sentence why records may be missing. A newer server may know more reasons.
func GapText(reason string) string {
	switch reason {
	case "epoch":
		return "the cursor is from another database, or from before a restore; continuing from the oldest record"
	case "ahead":
		return "the cursor is beyond the newest record; continuing from there"
	case "retention":
		return "records after the cursor are no longer kept; continuing from the oldest record"
	}
	return OneLine(reason)
}

// EventWord is the event of a transition, a JSON string.
func (r *StreamRecord) EventWord() string {
	var s string
	if json.Unmarshal(r.Event, &s) != nil {
		return ""
	}
	return s
}

// TaskEvent decodes the event that an event record carries.
func (r *StreamRecord) TaskEvent() (shape.Event, error) {
	var e shape.Event
	if err := json.Unmarshal(r.Event, &e); err != nil {
		return e, fmt.Errorf("read event of stream record: %w", err)
	}
	return e, nil
}

// StreamFlags are common to commands that follow a stream.
type StreamFlags struct {
	Cursor string
	Follow bool
	Limit  int
}

// Add adds the flags to cmd.
func (f *StreamFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Cursor, "cursor", "", "resume after this cursor; 0 starts at the oldest record (default: new records only)")
	cmd.Flags().BoolVar(&f.Follow, "follow", true, "wait for new records; --follow=false exits after the existing ones")
	cmd.Flags().IntVar(&f.Limit, "limit", 0, "exit after this many records; 0: no limit")
}

// Stream makes the stream of a path with the flags applied. Without --follow and --cursor "from now on" would be nothing
// at all, so everything kept is meant.
func (f *StreamFlags) Stream(s *Scope, path string) (*Stream, error) {
	if f.Limit < 0 {
		return nil, Usagef("--limit: must not be negative, got %d", f.Limit)
	}
	cursor := f.Cursor
	if cursor == "" && !f.Follow {
		cursor = "0"
	}
	return &Stream{Client: s.Client, Path: path, Cursor: cursor, Follow: f.Follow, explain: s.blameProject}, nil
}

// StreamHelp ends the help of a command that follows a stream.
const StreamHelp = `

If the connection drops, the stream resumes after the last record. On exit the last cursor is printed to stderr; pass it
to --cursor to resume. A gap record means that some records are no longer kept. Ctrl-C exits with code 0.`
