package e2e

import (
	"net/http"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

func TestRevokeEndsEveryWaitingPollWith401(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	m := s.Mint("a")
	var waiting []<-chan polled
	for range 8 {
		lp := openLP(t, m.Config)
		waiting = append(waiting, park(t, s, lp, time.Minute, 50), park(t, s, lp, time.Minute, 50))
	}
	s.Revoke(m)
	for _, done := range waiting {
		wantStatus(t, ended(t, done).err, http.StatusUnauthorized)
	}
}

func TestFrameIsAcceptedOnceWhateverBecomesOfItsSession(t *testing.T) {
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) {
		c.Agent.LongPollSessionsPerAgent, c.Agent.LongPollSessionIdle = 1, config.Duration(70*time.Second)
	}))
	evict := func(cfg agentclient.Config, _ *agentclient.LP) { openLP(t, cfg) }
	for name, lose := range map[string]func(agentclient.Config, *agentclient.LP){
		"evicted": evict,
		"expired": func(agentclient.Config, *agentclient.LP) { s.Clock.Advance(71 * time.Second) },
		"evicted-twice": func(cfg agentclient.Config, lp *agentclient.LP) {
			evict(cfg, lp)
			got, err := lp.Poll(t.Context(), 0, 1)
			wantCommands(t, got, err)
			evict(cfg, lp)
		},
	} {
		// A clock that is ahead keeps the frame fresh for longer than an idle session lives.
		cfg := s.With(s.Mint(name), func(c *agentclient.Config) { c.Now = func() time.Time { return s.Now().Add(50 * time.Second) } })
		lp := openLP(t, cfg)
		online(t, lp)
		lose(cfg, lp)
		frame, err := lp.Sign(agentclient.Outgoing{Type: agentwire.TypeHeartbeat, ID: batchID(), Payload: []byte(agentclient.Heartbeat)})
		must(t, err)
		if up, err := lp.UploadRaw(t.Context(), frame); err != nil || up.Accepted != 1 {
			t.Fatalf("%s: the agent cannot go on with a new frame: %+v, %v", name, up, err)
		}
		lose(cfg, lp)
		if up, err := lp.UploadRaw(t.Context(), frame); err == nil || status(t, err).Status != http.StatusConflict {
			t.Errorf("%s: the same frame again: %+v, %v", name, up, err)
		}
	}
}
