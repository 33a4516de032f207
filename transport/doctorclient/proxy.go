package doctorclient

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/gorilla/websocket"

	"signalbox/appliance/ops/doctor"
	"signalbox/transport/doctorapi"
)

const (
	// Silence is what a proxy must bear: the longest pause of a poll or a socket, and some more.
	Silence = 75 * time.Second
	// streamHold is how long the server keeps a stream open to see whether its first event arrives meanwhile.
	streamHold = 5 * time.Second
	// agentPath is where workers connect. Proxies often have a rule of its own for it.
	agentPath = "/ws/agent"
)

func (e *exam) openSocket(ctx context.Context, path string) (*websocket.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	dialer := websocket.Dialer{Proxy: e.Proxy, NetDialContext: e.connect, TLSClientConfig: e.tlsConfig()}
	conn, resp, err := dialer.DialContext(ctx, "ws"+strings.TrimPrefix(e.url(path), "http"), e.header())
	if err != nil && resp != nil {
		return nil, refusalOf(resp)
	}
	if err == nil {
		conn.SetReadLimit(maxAnswer)
	}
	return conn, err
}

// trySocket opens a socket and closes it again. An agent that has sent no hello is not online, and is handed no command.
func (e *exam) trySocket(ctx context.Context, path string) error {
	conn, err := e.openSocket(ctx, path)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	deadline := time.Now().Add(e.Timeout)
	_ = conn.SetReadDeadline(deadline)
	// The answer to a close frame shows that frames pass both ways.
	_ = conn.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""), deadline)
	if _, _, err = conn.ReadMessage(); errors.As(err, new(*websocket.CloseError)) && !websocket.IsCloseError(err, websocket.CloseAbnormalClosure) {
		return nil
	}
	return fmt.Errorf("it opens, but carries nothing: %w", err)
}

// upgrade reports whether the doctor's own socket can be opened.
func (e *exam) upgrade(ctx context.Context) bool {
	own := e.trySocket(ctx, doctorapi.SocketPath)
	err := own
	if e.Agent {
		err = e.trySocket(ctx, agentPath)
	}
	result := doctor.UpgradeStripped(e.URL.Host)
	switch r := asRefusal(err); {
	case err == nil && own == nil:
		result = doctor.Upgrade.Is(doctor.OK, "A WebSocket opens.")
	case err == nil:
		result = doctor.Upgrade.Is(doctor.Note, "A WebSocket opens at %s, but not at other paths.", agentPath).
			Do("Room agents and archive daemons need Upgrade passed on for theirs.")
	case r.status == http.StatusUpgradeRequired:
	case r.code != "":
		result = unchecked(doctor.Upgrade, err)
	default:
		result.Found = fmt.Sprintf("No WebSocket gets through %s: %v.", e.URL.Host, err)
	}
	if result.Level == doctor.Problem && e.LongPoll {
		result.Level, result.Remedy = doctor.Note, "This agent uses long-poll, and needs none."
	}
	e.add(result)
	return own == nil
}

// listen reads a stream that is silent for hold, and passes each event to more until that returns false.
func (e *exam) listen(ctx context.Context, hold time.Duration, more func(doctorapi.Tick) bool) error {
	ctx, cancel := context.WithTimeout(ctx, hold+e.Timeout)
	defer cancel()
	resp, err := e.send(ctx, http.MethodGet, fmt.Sprintf("%s?hold=%.0f", doctorapi.StreamPath, hold.Seconds()), 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(io.LimitReader(resp.Body, maxAnswer))
	for lines.Scan() {
		var tick doctorapi.Tick
		if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok && json.Unmarshal([]byte(data), &tick) == nil && !more(tick) {
			return nil
		}
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

// buffering asks for the server's time as soon as a stream's first event is here. If the stream is over by then, the event was
// held back. A good proxy is thus known without a wait.
func (e *exam) buffering(ctx context.Context) doctor.Result {
	var (
		first   doctorapi.Tick
		now     doctorapi.Echo
		echoErr error
	)
	err := e.listen(ctx, streamHold, func(t doctorapi.Tick) bool {
		first, echoErr = t, e.ask(ctx, http.MethodGet, doctorapi.EchoPath, 0, &now)
		return false
	})
	if err = errors.Join(err, echoErr); err != nil {
		return unchecked(doctor.Buffering, err)
	}
	if now.Time.Sub(first.Time) >= streamHold {
		return doctor.Buffering.Is(doctor.Warning, "The proxy buffers responses, so streams and the console are late.").
			Do("In nginx, set `proxy_buffering off`; in Caddy, `flush_interval -1`.")
	}
	return doctor.Buffering.Is(doctor.OK, "A stream arrives as it is sent.")
}

func (e *exam) bodyLimit(ctx context.Context) doctor.Result {
	const remedy = "Lift its limit, or long-poll agents drop events and rooms refuse files; in nginx, `client_max_body_size 0`."
	passed := ""
	for _, size := range e.Bodies {
		var sunk doctorapi.Sunk
		err := e.ask(ctx, http.MethodPost, doctorapi.SinkPath, size, &sunk)
		name := humanize.IBytes(uint64(size))
		switch r := asRefusal(err); {
		case err == nil && sunk.Bytes == size:
			passed = name
		case err == nil:
			return doctor.BodyLimit.Is(doctor.Problem, "Of a body of %s, %d bytes arrive.", name, sunk.Bytes).Do(remedy)
		case r.code != "", errors.Is(err, context.DeadlineExceeded):
			return unchecked(doctor.BodyLimit, err)
		case r.status != http.StatusRequestEntityTooLarge:
			return doctor.BodyLimit.Is(doctor.Warning, "A body of %s does not get through the proxy: %v.", name, err).Do(remedy)
		case passed == "":
			return doctor.BodyLimit.Is(doctor.Warning, "The proxy refuses bodies of %s.", name).Do(remedy)
		default:
			return doctor.BodyLimit.Is(doctor.Warning, "The proxy refuses bodies of %s; %s pass.", name, passed).Do(remedy)
		}
	}
	return doctor.BodyLimit.Is(doctor.OK, "A body of %s arrives.", passed)
}

// idle stays silent on a socket, or where there is none, on a stream.
func (e *exam) idle(ctx context.Context, sockets bool) doctor.Result {
	if !e.Slow {
		return doctor.Idle.Is(doctor.Skipped, "This takes %s: add `--slow`.", doctor.Seconds(Silence))
	}
	var err error
	start := e.Clock.Now()
	if sockets {
		conn, openErr := e.openSocket(ctx, doctorapi.SocketPath)
		if openErr != nil {
			return unchecked(doctor.Idle, openErr)
		}
		err = e.staySilent(ctx, conn)
	} else {
		events := 0
		err = e.listen(ctx, Silence, func(doctorapi.Tick) bool { events++; return events < 2 })
	}
	switch {
	case err == nil:
		return doctor.Idle.Is(doctor.OK, "A connection outlasts %s of silence.", doctor.Seconds(Silence))
	case asRefusal(err).code != "", websocket.IsCloseError(err, websocket.CloseGoingAway):
		return unchecked(doctor.Idle, err)
	}
	return doctor.Idle.Is(doctor.Warning, "The connection was cut after %s of silence.", doctor.Seconds(min(e.Clock.Now().Sub(start), Silence))).
		Do(doctor.RaiseTimeout)
}

// staySilent ends with a question, because a firewall may forget a connection without telling either end.
func (e *exam) staySilent(ctx context.Context, conn *websocket.Conn) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	heard := make(chan error, 1)
	go func() {
		_, _, err := conn.ReadMessage()
		heard <- err
	}()
	timer := e.Clock.NewTimer(Silence)
	defer timer.Stop()
	select {
	case err := <-heard:
		return err
	case <-timer.C():
	}
	defer time.AfterFunc(e.Timeout, func() { _ = conn.Close() }).Stop()
	_ = conn.WriteMessage(websocket.TextMessage, []byte("still there?")) // the reader fails too
	return <-heard
}
