package archivejoin_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/control/invite"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/archivejoin"
)

func TestParse(t *testing.T) {
	t.Parallel()
	good := archivejoin.Link{Server: "https://nas.example:7700/box", Name: "größe", CA: strings.Repeat("ab", 32),
		Fallbacks: []netip.AddrPort{netip.MustParseAddrPort("[2001:db8::1]:7700")}, Code: secret.NewText(strings.Repeat("c", 26))}.Reveal()
	for _, text := range []string{good, good + ".", good + "\u200b", "(" + good + ")", "<" + good + ">,", "“" + good + "”", good[:70] + "\r\n  " + good[70:]} {
		if l, err := archivejoin.Parse(text); err != nil || l.Reveal() != good || l.Servers()[1] != "https://[2001:db8::1]:7700/box" {
			t.Errorf("%q: %v", text, err)
		}
	}
	bad := []string{strings.Replace(good, "https", "http", 1), strings.Replace(good, "größe", "../x", 1), strings.Replace(good, "ca=", "xy=", 1),
		strings.Replace(good, "ca=ab", "ca=", 1), strings.Replace(good, "//", "//user:password@", 1)}
	for i := range good {
		bad = append(bad, good[:i])
	}
	for _, text := range bad {
		if _, err := archivejoin.Parse(text); err == nil || strings.Contains(err.Error(), "ccc") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func newLink(t *testing.T, s *appliancetest.Server, in shape.NewDaemonInvitation) archivejoin.Link {
	t.Helper()
	var inv shape.DaemonInvitation
	s.Do("POST", "/daemon-invitations", in, http.StatusCreated, &inv)
	l, err := archivejoin.Parse(inv.Link)
	testkit.NoError(t, err)
	return l
}

func redeem(s *appliancetest.Server, l archivejoin.Link, id uuid.UUID, name string) string {
	body, _ := json.Marshal(archivejoin.Request{Code: l.Code.Reveal(), ClientID: id, Name: name})
	resp, err := s.Client().Post(s.URL()+archivejoin.Path, "application/json", bytes.NewReader(body))
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, _ = io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

func TestALinkWorksOnce(t *testing.T) {
	t.Parallel()
	clock := appliancetest.NewJump(0)
	s := appliancetest.Start(t, appliancetest.WithClock(clock))
	nas := s.NewMachine("nas")
	token, err := os.ReadFile(nas.Config.TokenFile)
	testkit.NoError(t, err)
	granted := `200 {"token":"` + strings.TrimSpace(string(token))
	expect := func(l archivejoin.Link, id uuid.UUID, name, want string) {
		t.Helper()
		if got := redeem(s, l, id, name); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	named := func(name string) archivejoin.Link { return newLink(t, s, shape.NewDaemonInvitation{Name: name}) }

	replaced, link, open := named("nas"), named("nas"), named("")
	expect(replaced, nas.ID, "nas", "410")
	expect(link, nas.ID, "other", "422")
	expect(link, uuid.Nil, "nas", "422")
	expect(link, nas.ID, "nas", granted)
	s.Restart()
	expect(link, uuid.New(), "nas", "410")
	expect(open, uuid.New(), "NAS", "409") // taken while nas is still being set up
	expect(link, nas.ID, "nas", granted)   // its response was lost
	if rows := s.Text(`SELECT group_concat(action || metadata) FROM audit_log WHERE target_type = 'daemon_invitation'`); strings.Count(rows, "created") != 3 ||
		strings.Count(rows, `redeemed{"name":"nas"}`) != 2 {
		t.Errorf("audit rows: %s", rows)
	}
	for _, suffix := range []string{"", "-wal"} {
		if stored, _ := os.ReadFile(s.DatabasePath() + suffix); bytes.Contains(stored, []byte(link.Code.Reveal())) {
			t.Error("the code is stored in clear")
		}
	}

	nas.Config.Control = archivejoin.ControlURL(s.URL())
	nas.Start()
	s.Eventually("nas registers", func() bool { return s.Count("SELECT count(*) FROM daemons") == 1 })
	nas.Stop()
	expect(link, nas.ID, "nas", "410")
	expect(open, uuid.New(), "Nas", "409")
	s.Do("POST", "/daemon-invitations", shape.NewDaemonInvitation{Name: "NAS"}, http.StatusConflict, nil)

	var racers sync.WaitGroup
	results := make([]string, 8)
	for i := range results {
		racers.Go(func() { results[i] = redeem(s, open, uuid.New(), fmt.Sprint("pi-", i)) })
	}
	if racers.Wait(); strings.Count(strings.Join(results, ""), granted) != 1 {
		t.Errorf("machines that raced for one link: %q", results)
	}

	early, late := named("early"), named("late")
	clock.By(invite.Lifetime - time.Minute)
	expect(early, uuid.New(), "early", granted)
	clock.By(time.Minute)
	expect(late, uuid.New(), "late", "410")
}

func TestALinkEndsWithItsMaker(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	var key struct{ ID, Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "setup", "role": "admin"}, http.StatusCreated, &key)
	req, _ := http.NewRequestWithContext(t.Context(), "POST", s.URL()+"/api/v1/daemon-invitations", nil)
	req.Header.Set("Authorization", "Bearer "+key.Token)
	resp, err := s.Client().Do(req)
	testkit.NoError(t, err)
	defer resp.Body.Close()
	var inv shape.DaemonInvitation
	testkit.NoError(t, json.NewDecoder(resp.Body).Decode(&inv))
	link, err := archivejoin.Parse(inv.Link)
	testkit.NoError(t, err)
	id := uuid.New()
	before := redeem(s, link, id, "nas")
	s.Admin("DELETE", "/api-keys/"+key.ID, nil)
	if after := redeem(s, link, id, "nas"); !strings.HasPrefix(before, "200") || !strings.HasPrefix(after, "410") {
		t.Errorf("before the key was revoked: %s; after: %s", before, after)
	}
}

func TestTheTokenNeverLeavesTheMachineInClear(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Server.BehindProxy = true }))
	for _, address := range []string{"http://nas.example", "nas.example"} {
		s.Do("POST", "/daemon-invitations", shape.NewDaemonInvitation{Address: address}, http.StatusUnprocessableEntity, nil)
	}
	mux, w := http.NewServeMux(), httptest.NewRecorder()
	new(archivejoin.Handler).Routes(mux)
	if mux.ServeHTTP(w, httptest.NewRequest("POST", archivejoin.Path, nil)); w.Code != http.StatusUpgradeRequired {
		t.Errorf("a plain request of another machine: %d", w.Code)
	}
}

func TestOnlyThePinnedServerIsFound(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Server.TLSMode = config.TLSInternal }))
	own := netip.MustParseAddrPort(strings.TrimPrefix(s.URL(), "https://"))
	for address, want := range map[string]string{"nas.example": fmt.Sprint("nas.example:", own.Port()), "nas.example:99": "nas.example:99",
		"2001:db8::1": fmt.Sprint("[2001:db8::1]:", own.Port()), " https://nas.example/ ": "nas.example"} {
		if l := newLink(t, s, shape.NewDaemonInvitation{Address: address}); l.Server != "https://"+want || l.CA != s.Appliance().Authority().SHA256 {
			t.Errorf("%q: the link has %s and the pin %q", address, l.Server, l.CA)
		}
	}
	// The CA is public, so another server can show it. It cannot have a certificate from it.
	other := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, s.Appliance().Authority().PEM)
	}))
	defer other.Close()
	link := newLink(t, s, shape.NewDaemonInvitation{Address: other.URL})
	if _, err := link.Find(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("another server with the same CA: %v", err)
	}
	link.Fallbacks = []netip.AddrPort{own}
	if found, err := link.Find(t.Context(), nil); err != nil || found.URL != s.URL() || found.CertificateName != "" {
		t.Errorf("the fallback: %+v, %v", found, err)
	}
	link.CA = strings.Repeat("0", 64)
	if _, err := link.Find(t.Context(), nil); err == nil {
		t.Error("a server with another CA was found")
	}
}
