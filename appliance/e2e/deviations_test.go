package e2e

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// Rooms L: released clients rely on both deviations.
func TestAConnectionWithAnyIDResumesAfterARestart(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	all := map[string]*roleHolder{}
	for via := range carriers {
		h := &roleHolder{cfg: enlist(s, via)}
		h.room = seats(s, via, h.cfg)
		h.open = opening(claiming(h.room))
		h.open.ConnectionID = "my laptop/" + via
		h.stream, h.state = join(t, via, h.cfg, h.open)
		all[via] = h
	}
	for _, start := range []string{"omitted", "head"} {
		stopUnder(t, s, all)
		s.Restart()
		for via, h := range all {
			h.cfg = back(s, h.cfg)
			speak(t, s, h.room, "before the open")
			want := []string{"before the open", "after the open"}
			if start == "head" {
				h.open.Extra = url.Values{"start_from": {"head"}}
				want = want[1:]
			}
			h.stream, h.state = join(t, via, h.cfg, h.open)
			if h.state.ConnectionID != h.open.ConnectionID {
				t.Errorf("%s: the connection has the id %q", via, h.state.ConnectionID)
			}
			speak(t, s, h.room, "after the open")
			hears(t, h.stream, want...)
		}
	}
}

// Agents L: scheduler_upgrade_required is never sent.
func TestAnOutdatedSchedulerAdapterIsAcceptedAndLogged(t *testing.T) {
	t.Parallel()
	log := &logs{}
	s := appliancetest.Start(t, frozen(), appliancetest.WithLog(log))
	snapshot := func() []byte {
		s.Clock.Advance(time.Second)
		return agentclient.AppendEventBatch(nil, []agentclient.Event{{Kind: "schedule.snapshot", Engine: "celery-beat", OccurredAt: s.Now(),
			Data: `{"schedules":[{"name":"nightly"}]}`}})
	}
	socket, poller := s.Mint("socket"), s.Mint("poller")
	ack := send(t, dial(t, socket.Config), batchID(), snapshot())
	if ack.Accepted != 1 {
		t.Errorf("over WebSocket: %+v", ack)
	}
	up, err := openLP(t, poller.Config).Upload(t.Context(), agentclient.Outgoing{Type: agentwire.TypeEventBatch, ID: batchID(), Payload: snapshot()})
	if err != nil || up.Accepted != 1 || up.ErrorCode != nil {
		t.Errorf("over long-poll: %+v, %v", up, err)
	}
	for _, m := range []*appliancetest.Minted{socket, poller} {
		s.Eventually("the warning", func() bool {
			return strings.Contains(log.String(), m.ID.String()+" reports schedules in an outdated format")
		})
	}
}

// Agents L: no delivery has a protocol marker, and a run is tied to its session all the same.
func TestAScheduledRunIsRedeliveredOnlyToItsSession(t *testing.T) {
	t.Parallel()
	s, m, first := redispatching(t)
	s.Do("PUT", "/projects/default/agents/"+m.ID.String()+"/declared-engines", fields{"engines": []string{"celery"}}, http.StatusOK, nil)
	run := trigger(s, scheduled(s, "celery"))
	second := openLP(t, m.Config)
	for range 2 {
		got, err := first.Poll(t.Context(), 0, 50)
		if err != nil || len(got) != 1 || got[0].ID != *run.CommandID || got[0].ClaimToken != nil {
			t.Fatalf("polled %+v, %v", got, err)
		}
		s.Clock.Advance(11 * time.Second)
		if got, err := second.Poll(t.Context(), 0, 50); err != nil || len(got) != 0 {
			t.Fatalf("another session polled %+v, %v", got, err)
		}
	}
	_, err := second.Upload(t.Context(), agentclient.Outgoing{Type: agentwire.TypeCommandResult, ID: *run.CommandID,
		Payload: []byte(`{"delivery_claim_token":"never issued","error":null,"result":{},"status":"success"}`)})
	must(t, err)
	run = fireOf(s, run)
	if run.Status != "acked_success" {
		t.Errorf("the run is %s", run.Status)
	}
}
