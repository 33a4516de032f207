package doctorclient

import (
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/config"
	"signalbox/transport/doctorapi"
)

func TestEachCredentialIsHeldToItsOwnAllowlist(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	agent, key := r.at(r.URL()), r.at(r.URL())
	key.Token, key.Agent = r.key, false
	for _, shutOut := range []*Options{&agent, &key} {
		next, elsewhere, other := *r.Config, config.Prefixes{netip.MustParsePrefix("192.0.2.0/24")}, key
		if shutOut.Agent {
			next.Server.AgentIPAllowlist = elsewhere
		} else {
			next.Server.APIIPAllowlist, other = elsewhere, agent
		}
		if _, err := r.Appliance().Reload(&next); err != nil {
			t.Fatal(err)
		}
		want(t, findings(t, *shutOut), "problem credential", "allowlist", ErrRefused.Error())
		want(t, findings(t, other))
	}
}

func TestTheRoutesAreBounded(t *testing.T) {
	t.Parallel()
	r := newRig(t, func(c *config.Config) { c.Agent.RateLimits = true })
	e := &exam{Options: r.at(r.URL())}
	e.setDefaults()
	defer e.http.CloseIdleConnections()
	refused := func(status int, method, path string, size int64) {
		t.Helper()
		if err := e.ask(t.Context(), method, path, size, new(any)); asRefusal(err).status != status || asRefusal(err).code == "" {
			t.Errorf("%s: %v, want %d", path, err, status)
		}
	}
	refused(http.StatusNotFound, "GET", doctorapi.MachinePath, 0)
	refused(http.StatusRequestEntityTooLarge, "POST", doctorapi.SinkPath, doctorapi.MaxBody+1)
	for _, hold := range []string{"", "91", "-1", "soon"} {
		refused(http.StatusUnprocessableEntity, "GET", doctorapi.StreamPath+"?hold="+hold, 0)
	}

	var ends []func() error
	for range 16 {
		resp, streamErr := e.send(t.Context(), "GET", doctorapi.StreamPath+"?hold=90", 0)
		conn, socketErr := e.openSocket(t.Context(), doctorapi.SocketPath)
		if err := errors.Join(streamErr, socketErr); err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		defer conn.Close()
		ends = append(ends, func() error { _, _, err := conn.ReadMessage(); return err })
	}
	refused(http.StatusServiceUnavailable, "GET", doctorapi.StreamPath+"?hold=1", 0)
	refused(http.StatusServiceUnavailable, "POST", doctorapi.SinkPath, 1)
	if _, err := e.openSocket(t.Context(), doctorapi.SocketPath); asRefusal(err).status != http.StatusServiceUnavailable {
		t.Errorf("socket 17: %v", err)
	}
	r.Pump(doctorapi.MaxHold, "the end of all that is open", func(wait <-chan time.Time) bool {
		<-wait
		return r.Metric(`signalbox_sessions{kind="doctor"}`) == 0 && e.ask(t.Context(), "POST", doctorapi.SinkPath, 1, new(any)) == nil
	})
	for _, end := range ends {
		if end() == nil {
			t.Error("a socket has sent something")
		}
	}

	for range 120 {
		_ = e.ask(t.Context(), "GET", doctorapi.EchoPath, 0, new(any))
	}
	if got := findings(t, e.Options); !strings.HasPrefix(got, "warning server") || !strings.Contains(got, "429") {
		t.Errorf("after 120 requests: %s", got)
	}
}
