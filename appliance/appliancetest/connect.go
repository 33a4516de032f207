package appliancetest

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
	"signalbox/transport/session/sessiontest"
	"signalbox/transport/sim/agentclient"
	"signalbox/transport/sim/roomclient"
)

// servers holds the running servers by URL and by data directory: a client's configuration knows no more of them.
var servers sync.Map

// serverAt returns nil for a proxy or another process.
func serverAt(urlOrDataDir string) *Server {
	found, _ := servers.Load(urlOrDataDir)
	s, _ := found.(*Server)
	return s
}

// Connect connects a task-queue agent until the test ends, and returns when the server has finished the handshake.
func Connect(t testing.TB, cfg agentclient.Config) *agentclient.WS {
	t.Helper()
	ws, err := agentclient.DialWS(t.Context(), cfg)
	if err != nil {
		t.Fatalf("connect: %v", err)
	}
	t.Cleanup(func() { _ = ws.Abort() })
	s := serverAt(cfg.URL)
	if s != nil {
		sessiontest.AwaitHandled(t, s.sessions.Load(), sessiontest.From(ws.Conn().LocalAddr()))
	}
	return ws
}

// Disconnect closes an agent's socket normally. It returns when the server has stored the frames that it has read and the worker's
// end, and has requeued the commands that were not acknowledged.
func (s *Server) Disconnect(ws *agentclient.WS) {
	s.t.Helper()
	testkit.NoError(s.t, ws.Close())
	s.awaitEnd(ws)
}

// Abort is Disconnect without a close frame, as when the agent crashes.
func (s *Server) Abort(ws *agentclient.WS) {
	s.t.Helper()
	testkit.NoError(s.t, ws.Abort())
	s.awaitEnd(ws)
}

func (s *Server) awaitEnd(ws *agentclient.WS) {
	s.t.Helper()
	sessiontest.AwaitClosed(s.t, s.sessions.Load(), sessiontest.From(ws.Conn().LocalAddr()))
	if s.loops != nil {
		s.settle() // a claim that was under way may take a requeued command once more, and gives it back
	}
}

// Attach returns the state of a room agent's new stream, when the server has finished opening it. The stream ends with the test.
func Attach(ctx context.Context, t testing.TB, cfg *roomclient.Config, stream *roomclient.Stream) roomclient.State {
	t.Helper()
	t.Cleanup(stream.Drop)
	state, err := stream.AwaitState(ctx)
	if err != nil {
		t.Fatalf("open over %v: %v", stream.Transport, err)
	}
	s := serverAt(cfg.Endpoint)
	if s != nil {
		sessiontest.AwaitHandled(t, s.sessions.Load(), sessiontest.Of(cfg.AgentID.String()))
	}
	return state
}

// Detach drops a room agent's stream, and returns when the server has no stream on its connection.
func (s *Server) Detach(stream *roomclient.Stream) {
	s.t.Helper()
	stream.Drop()
	s.Eventually("the server detaches the stream", func() bool {
		status, body := s.Admin("GET", "/connections/"+url.PathEscape(stream.Open.ConnectionID), nil)
		if status != http.StatusOK {
			return status == http.StatusNotFound
		}
		var c shape.Connection
		testkit.NoError(s.t, json.Unmarshal(body, &c))
		return !c.Attached
	})
}

// DaemonAt asks the server that has the data directory about a daemon; one that it does not know is the zero value.
// up is false when no server responds.
func DaemonAt(t testing.TB, dataDir, id string) (d shape.Daemon, up bool) {
	t.Helper()
	resp, answer, err := AdminSocketIn(dataDir).Send("GET", "/daemons/"+id, nil)
	if err != nil {
		return d, false
	}
	if resp.StatusCode == http.StatusOK {
		testkit.NoError(t, json.Unmarshal(answer, &d))
	}
	return d, true
}
