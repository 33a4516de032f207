package client_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/torrent/qbittorrent"
	"signalbox/transport/torrent/torrenthttp/clienttest"
	"signalbox/transport/torrent/transmission"
)

func TestRefusedPasswordIsNotRepeated(t *testing.T) { eachMock(t, "", refusedPasswordIsNotRepeated) }

func refusedPasswordIsNotRepeated(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	wrong := r.with(func(o *client.Options) { o.Driver = r.p.NewDriver(t, "hunter2") })
	var wg sync.WaitGroup
	for range 8 { // five ban the address
		wg.Go(func() {
			if _, err := wrong.Describe(t.Context()); err == nil || strings.Contains(fmt.Sprintf("%+v %v", err, backend.Detail(err)), "hunter2") {
				t.Errorf("%v", err)
			}
		})
	}
	wg.Wait()
	wantFinding(t, wrong.Diagnose(t.Context()), client.TopicPassword, client.Failure, "refuses the user name or the password")
	if r.p.Mock != nil && r.p.Mock.WrongPasswords() != 1 {
		t.Errorf("it was sent %d times", r.p.Mock.WrongPasswords())
	}
	_, err := r.p.NewDriver(t, r.p.Password).About(t.Context())
	must(t, err)
}

func TestSessionsAreRenewed(t *testing.T) {
	eachMock(t, "", func(t *testing.T, start starter) {
		r := newRig(t, start, clienttest.Options{})
		s := r.lay("")
		r.add(s.at(""))
		token := r.list().Token
		r.p.Mock.EndSessions()
		if r.list().Token != token {
			t.Error("the list has changed")
		}
		r.p.Mock.EndSessions()
		r.activate(s)
	})
}

func TestAPIKey(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ version, key, refusal string }{
		{"5.2.3", clienttest.APIKey, ""}, {"5.3.0", "qbt_void", "refuses the API key"}, {"5.1.0", clienttest.APIKey, "from 5.2 on"},
		{"5.3.0", "", "none is configured"},
	} {
		p := clienttest.Mock(t, "qbittorrent "+c.version, clienttest.Options{})
		o := qbittorrent.Options{URL: p.URL + "/"}
		if c.key != "" {
			o.APIKey = secret.NewText(c.key)
		}
		d, err := qbittorrent.New(o)
		must(t, err)
		t.Cleanup(d.Close)
		if _, err = d.About(t.Context()); c.refusal == "" {
			must(t, err)
			continue
		}
		wantError(t, err, "BACKEND_UNAVAILABLE", c.refusal)
		p.Mock.Calls()
		if _, _ = d.List(t.Context()); c.key != "" && len(p.Mock.Calls()) > 0 {
			t.Errorf("%+v: the key is sent again", c)
		}
	}
}

func TestAddresses(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"", "127.0.0.1:8080", "ftp://127.0.0.1", "http://", "http://me:hunter2@127.0.0.1", "http://127.0.0.1/?hunter2", "http://hunter2\x00"} {
		_, q := qbittorrent.New(qbittorrent.Options{URL: address})
		_, tr := transmission.New(transmission.Options{URL: address})
		if q == nil || tr == nil || !strings.Contains(q.Error(), "url") || strings.Contains(q.Error(), "hunter2") {
			t.Errorf("%q: %v, %v", address, q, tr)
		}
	}
	p := clienttest.Mock(t, "transmission 4.1.4", clienttest.Options{})
	base := p.URL
	for _, end := range []string{"/", "/transmission", "/transmission/web/", "/transmission/rpc"} {
		p.URL = base + end
		_, err := p.NewDriver(t, p.Password).About(t.Context())
		must(t, err)
	}
}

func TestWhatIsNoClientIsToldWithoutBeingQuoted(t *testing.T) {
	t.Parallel()
	say := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/login") {
				fmt.Fprint(w, "Ok.")
			} else {
				fmt.Fprint(w, text)
			}
		}
	}
	for name, c := range map[string]struct {
		serve      http.HandlerFunc
		code, text string
	}{
		"a page":     {say("<html>" + torrenttest.Announce), "BACKEND_UNAVAILABLE", "is not the interface of"},
		"other JSON": {say(`{"result":"success","arguments":{}}`), "BACKEND_UNAVAILABLE", "is not the interface of"},
		"no page":    {http.NotFound, "BACKEND_UNAVAILABLE", "is not the interface of"},
		"no end":     {say(`{"result":"` + strings.Repeat("a", 2<<20)), "LIMIT_EXCEEDED", "more than"},
		"a failure": {func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, torrenttest.Announce, http.StatusBadGateway)
		}, "BACKEND_UNAVAILABLE", "502"},
		"a hang-up":   {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "BACKEND_UNAVAILABLE", "cannot be reached"},
		"a side door": {http.RedirectHandler("/passkey", http.StatusTemporaryRedirect).ServeHTTP, "BACKEND_UNAVAILABLE", "another address"},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(c.serve)
			defer server.Close()
			for _, kind := range []string{clienttest.QBittorrent, clienttest.Transmission} {
				_, err := (&clienttest.Program{Kind: kind, URL: server.URL, Username: "me"}).NewDriver(t, "hunter2").About(t.Context())
				wantError(t, err, c.code, c.text)
				if said := fmt.Sprintf("%+v %v", err, backend.Detail(err)); strings.Contains(said, "passkey") || strings.Contains(said, "hunter2") {
					t.Error(said)
				}
			}
		})
	}
}
