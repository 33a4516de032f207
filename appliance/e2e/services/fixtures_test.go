package services

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
	"signalbox/transport/sim/roomclient"
)

// These tests hold the fixtures to their guarantees, so none of them waits before it asserts.

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

// lag makes the server as slow as a busy machine would, so that a fixture that does not wait returns too early.
func lag() { time.Sleep(20 * time.Millisecond) }

// laggingLog lags at each line that has the text, and then counts it.
type laggingLog struct {
	text  string
	lines atomic.Int64
}

func (l *laggingLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(l.text)) {
		lag()
		l.lines.Add(1)
	}
	return len(line), nil
}

func issueCancel(s *appliancetest.Server, m *appliancetest.Minted) (id string) {
	return s.Issue(m, "cancel-task", map[string]any{"engine": "celery", "task_id": "t"}).ID
}

func TestFixtureClockReturnsAfterTheDueRound(t *testing.T) {
	t.Parallel()
	jump := appliancetest.NewJump(0)
	standing := appliancetest.Start(t, appliancetest.WithFakeClock(noon))
	running := appliancetest.Start(t, appliancetest.WithClock(jump))
	for s, move := range map[*appliancetest.Server]func(time.Duration){standing: standing.Clock.Advance, running: jump.By} {
		m := s.Mint("web")
		id := issueCancel(s, m)
		s.Faults.BeforeCommit(func([]string) { lag() })
		move(time.Hour)
		got := s.Command(m, id).Status
		if got != "timeout" {
			t.Errorf("standing clock %v: the command is %s after its deadline", s == standing, got)
		}
	}
}

// The server turns to a silent agent a second after the handshake, whose end comes after the hello_ack. Had the clock moved before
// that end, the second would never pass.
func TestFixtureClockMovesAfterTheHandshake(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(noon))
	m := s.Mint("web")
	id := issueCancel(s, m)
	ws := testkit.Must(agentclient.OpenWS(t.Context(), m.Config))
	defer ws.Abort()
	s.Faults.BeforeCommit(func([]string) { lag() })
	testkit.NoError(t, ws.SendRaw(m.Config.HelloFrame()))
	testkit.NoError(t, ws.AwaitAck())
	s.Clock.Advance(time.Second)
	defer time.AfterFunc(time.Minute, func() { ws.Abort() }).Stop()
	command := testkit.Must(ws.Receive()) // which also answers the server's ping
	defer command.Release()
	got := s.Command(m, id).Status
	if got != "dispatched" {
		t.Errorf("the command is %s", got)
	}
}

func TestFixtureRestartWithoutSocketsTakesNoTime(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(noon), appliancetest.WithLog(&laggingLog{text: "shutting down"}))
	s.Restart()
	if !s.Now().Equal(noon) {
		t.Errorf("the restart took %v", s.Now().Sub(noon))
	}
}

func TestFixtureConnectsAndDisconnectsAgents(t *testing.T) {
	t.Parallel()
	log := &laggingLog{text: "agent connected"}
	s := appliancetest.Start(t, appliancetest.WithFakeClock(noon), appliancetest.WithLog(log))
	s.Faults.BeforeCommit(func([]string) { lag() })
	for reason, end := range map[string]func(*agentclient.WS){"shutdown": s.Disconnect, "connection_lost": s.Abort} {
		m := s.Mint(reason)
		ws := appliancetest.Connect(t, m.Config)
		if log.lines.Swap(0) != 1 {
			t.Error("the handshake is still under way")
		}
		id := issueCancel(s, m)
		testkit.NoError(t, ws.SendJSON(agentwire.TypeHeartbeat, "hb_1", agentclient.Heartbeat))
		command := testkit.Must(ws.Receive())
		command.Release()
		end(ws)
		ended := s.Count(`SELECT count(*) FROM agent_workers WHERE state = 'offline' AND end_reason = ?`, reason)
		status := s.Command(m, id).Status
		if ended != 1 || status != "pending" {
			t.Errorf("%s: %d workers have ended so, and the unacknowledged command is %s", reason, ended, status)
		}
	}
	if s.Faults.Reads(appliancetest.Look) > 0 {
		t.Error("a WebSocket's reads count as those of a parked long poll")
	}
}

func TestFixtureAttachesAndDetachesRoomStreams(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(noon))
	cfg := s.RoomAgent("bot")
	cfg.Clock = s.Clock
	open := roomclient.Current(uuid.NewString())
	type dialer = func(context.Context, *roomclient.Config, roomclient.Open) (*roomclient.Stream, error)
	for _, dial := range []dialer{roomclient.Dial, roomclient.DialSSE} {
		for range 20 { // nothing on this path can be made to lag
			stream := testkit.Must(dial(t.Context(), &cfg, open))
			appliancetest.Attach(t.Context(), t, &cfg, stream)
			for _, socket := range s.Appliance().Sessions().Sessions() {
				if socket.Busy() {
					t.Fatal("the handshake is still under way")
				}
			}
			s.Detach(stream)
			var c shape.Connection
			s.Do("GET", "/connections/"+open.ConnectionID, nil, http.StatusOK, &c)
			if c.Attached {
				t.Fatalf("the %s stream is still attached", c.Transport)
			}
		}
	}
	for range 30 {
		s.Clock.Advance(time.Second)
	}
	s.Do("GET", "/connections/"+open.ConnectionID, nil, http.StatusNotFound, nil)
}

func TestFixtureStartsAndStopsDaemons(t *testing.T) {
	t.Parallel()
	log := &laggingLog{text: "session closed"}
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now()), appliancetest.WithLog(log))
	s.Faults.BeforeCommit(func([]string) { lag() })
	nas := s.NewMachine("nas")
	seen := func() shape.Daemon {
		d, _ := appliancetest.DaemonAt(t, s.Config.DataDir, nas.ID.String())
		return d
	}
	for range 2 {
		before := seen()
		nas.Start()
		d := seen()
		if !d.Attached || d.Generation <= before.Generation {
			t.Errorf("started: attached %v, generation %d after %d", d.Attached, d.Generation, before.Generation)
		}
		nas.Stop()
		if log.lines.Swap(0) == 0 || seen().Attached {
			t.Error("stopped, but the server has not ended the session")
		}
	}
	s.Clock.Advance(s.Config.Archive.OfflineThreshold.Std())
	state := seen().State
	if state != "offline" {
		t.Errorf("the daemon is %s at the offline threshold", state)
	}
}

func TestFixtureSampleStartsAtAFixedHour(t *testing.T) {
	t.Parallel()
	s, shop := sample.Start(t)
	shop.FillTasks()
	hour := s.Text(`SELECT strftime('%H', max(occurred_at) / 1000000, 'unixepoch') FROM events`)
	if hour != "14" {
		t.Errorf("the sample's last event is in hour %s", hour)
	}
}

// A jump must put the value into the channel itself, also after a select has waited on it, because Settle looks only once.
func TestJumpFiresTimersBeforeItReturns(t *testing.T) {
	t.Parallel()
	jump := appliancetest.NewJump(0)
	for round := range 2000 {
		timer := jump.NewTimer(time.Hour)
		jumped := make(chan struct{})
		go func() {
			jump.By(time.Hour)
			close(jumped)
		}()
		select {
		case <-timer.C():
			<-jumped
			continue
		case <-jumped:
		}
		select {
		case <-timer.C():
		default:
			t.Fatalf("round %d: the timer is due and has not fired", round)
		}
	}
}

// A client that loses its stream opens the next one over a connection that it has kept. Were that cut a moment later, the
// server would issue a generation that the client never reads.
func TestCutAllPassesNothingOnceAClientHasNoticed(t *testing.T) {
	t.Parallel()
	server := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	defer server.Close()
	p := appliancetest.StartProxy(t, server.Addr().String())
	for round := range 20 {
		clients := make([]net.Conn, 32)
		var ends sync.WaitGroup
		var passed atomic.Int64
		for i := range clients {
			clients[i] = testkit.Must(net.Dial("tcp", strings.TrimPrefix(p.URL(), "http://")))
			accepted := testkit.Must(server.Accept())
			ends.Go(func() {
				defer accepted.Close()
				n, _ := io.Copy(io.Discard, accepted)
				passed.Add(n)
			})
		}
		for _, lost := range clients {
			ends.Go(func() {
				defer lost.Close()
				_, _ = io.Copy(io.Discard, lost)
				for _, kept := range clients {
					_, _ = kept.Write([]byte("open"))
				}
			})
		}
		p.CutAll()
		ends.Wait()
		if passed.Load() > 0 {
			t.Fatalf("round %d: %d bytes reached the server after the cut began", round, passed.Load())
		}
	}
}
