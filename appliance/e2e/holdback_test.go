package e2e

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/config"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

func TestEventsAreHeldBackOnALowDisk(t *testing.T) {
	t.Parallel()
	dir := appliancetest.ShortDir(t)
	beneathtest.MountTmpfs(t, dir, "size=64m,mode=0700")
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) { c.DataDir = dir }))
	h, socket, poller := tellTroubles(t, s, "ingest"), s.Mint("socket"), s.Mint("poller")
	empty := fill(t, dir, 4<<20)
	s.Eventually("events are held back", func() bool { return s.Metric("signalbox_ingest_held_back") == 1 })
	advanceUntil(s, time.Second, "the notification", func() bool { return len(h.accepted()) > 0 })
	if st := statusOf(s); len(st.Degraded) != 1 || !slices.ContainsFunc(st.Attention, func(c shape.Concern) bool {
		return c.Title == st.Degraded[0] && strings.Contains(*c.Detail, "held back until 12")
	}) {
		t.Errorf("%+v", st)
	}
	_, err := s.Say(s.Room("ops"), "rooms still have room")
	must(t, err)

	events := agentclient.Outgoing{Type: agentwire.TypeEventBatch, ID: "ev_1", Payload: agentclient.AppendEventBatch(nil,
		[]agentclient.Event{{ID: uuid.New(), Kind: "task.started", Engine: "celery", TaskID: "t", OccurredAt: s.Now(), Data: "{}"}})}
	lp := testkit.Must(agentclient.OpenLP(t.Context(), poller.Config))
	if up, err := lp.Upload(t.Context(), events); err != nil || up.Accepted != 0 || up.Rejected != 1 {
		t.Errorf("%+v, %v", up, err)
	}
	ws := testkit.Must(agentclient.DialWS(t.Context(), socket.Config))
	defer ws.Abort()
	must(t, ws.Send(events.Type, events.ID, events.Payload))
	id := s.Issue(socket, "cancel-task", cancelFields("t")).ID
	if f, err := ws.Receive(); err != nil || f.Type != agentwire.TypeCommand {
		t.Fatalf("%s, %v", f.Type, err)
	}
	must(t, ws.SendJSON(agentwire.TypeCommandResult, id, agentclient.ResultPayload(true, "{}", "")))
	s.Eventually("the result passes", func() bool { return s.Command(socket, id).Status == "completed" })
	if n := s.Count(`SELECT count(*) FROM tasks`); n != 0 {
		t.Errorf("%d tasks are stored", n)
	}

	empty()
	s.Eventually("events are taken", func() bool { return s.Metric("signalbox_ingest_held_back") == 0 })
	must(t, ws.SendJSON(agentwire.TypeHeartbeat, "hb", "{}"))
	var closed *agentclient.CloseError
	if f, err := ws.Receive(); !errors.As(err, &closed) || closed.Code != 1013 {
		t.Errorf("%s, %v; want no acknowledgement, and to be asked to reconnect", f.Type, err)
	}
	if up, err := lp.Upload(t.Context(), events); err != nil || up.Accepted != 1 || len(statusOf(s).Degraded) != 0 {
		t.Errorf("%+v, %v", up, err)
	}
}
