package doctorclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/doctor"
	"signalbox/transport/doctorapi"
)

// rig is a server whose clock stands still, with an agent and a key.
type rig struct {
	*appliancetest.Server
	t          *testing.T
	token, key secret.Text
}

func newRig(t *testing.T, change ...func(*config.Config)) *rig {
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now().Truncate(time.Second)), appliancetest.WithConfig(func(c *config.Config) {
		c.Server.TrustedProxies, c.Agent.RateLimits = config.Prefixes{netip.MustParsePrefix("127.0.0.1/32")}, false
		for _, f := range change {
			f(c)
		}
	}))
	var key struct{ Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "reader", "role": "viewer"}, http.StatusCreated, &key)
	return &rig{s, t, s.Mint("web").Token, secret.NewText(key.Token)}
}

// proxy is a good proxy until a test spoils it.
type proxy struct {
	*httputil.ReverseProxy
	transport *http.Transport
	// before sees each request first, and says whether it has answered.
	before func(http.ResponseWriter, *http.Request) bool
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.before == nil || !p.before(w, r) {
		p.ReverseProxy.ServeHTTP(w, r)
	}
}

func (r *rig) proxy() *proxy {
	target, _ := url.Parse(r.URL())
	p := &proxy{transport: &http.Transport{DisableKeepAlives: true}}
	p.ReverseProxy = &httputil.ReverseProxy{Transport: p.transport, ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(q *httputil.ProxyRequest) {
		q.SetURL(target)
		q.SetXForwarded()
	}}
	return p
}

// through returns the options of the agent, for the way through a handler.
func (r *rig) through(h http.Handler) Options {
	front := httptest.NewServer(h)
	r.t.Cleanup(front.Close)
	return r.at(front.URL)
}

func (r *rig) at(address string) Options {
	u, _ := url.Parse(address)
	return Options{URL: u, Token: r.token, Agent: true, Timeout: appliancetest.Wait, Clock: r.Clock, Bodies: []int64{1 << 10, 8 << 10, 32 << 10}}
}

// findings examines, and returns what has neither passed nor been skipped.
func findings(t *testing.T, o Options) string {
	report, err := Examine(t.Context(), o)
	var lines []string
	for _, r := range report {
		if r.Level != doctor.OK && r.Level != doctor.Skipped {
			lines = append(lines, fmt.Sprintf("%s %s: %s", r.Level, r.Check, r))
		}
	}
	if strings.Contains(fmt.Sprint(report), o.Token.Reveal()) {
		t.Error("the report has the token")
	}
	got := strings.Join(lines, "\n")
	if err != nil {
		got += " (" + err.Error() + ")"
	}
	return got
}

// want wants one finding with all the parts; without parts, none.
func want(t *testing.T, got string, parts ...string) {
	t.Helper()
	ok := !strings.Contains(got, "\n") && (got == "") == (len(parts) == 0)
	for _, part := range parts {
		ok = ok && strings.Contains(got, part)
	}
	if !ok {
		t.Errorf("want %q, got:\n%s", parts, got)
	}
}

func TestAHealthyWayHasNoFindingAndChangesNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, func(c *config.Config) { c.Server.PublicURL = "http://localhost/box" })
	before := r.State()
	want(t, findings(t, r.through(r.proxy())))
	r.Unchanged(before)
	direct := r.at(r.URL() + "/box/")
	direct.Token, direct.Agent, direct.Bodies = r.key, false, nil
	report, err := Examine(t.Context(), direct)
	if err != nil || report.Count(doctor.OK) != 7 || len(report) != 8 || !strings.Contains(fmt.Sprint(report), "A body of 32 MiB arrives.") {
		t.Errorf("%v, %v", report, err)
	}
}

func stripsUpgrade(paths string) func(*proxy, *Options) {
	return func(p *proxy, _ *Options) {
		p.before = func(_ http.ResponseWriter, r *http.Request) bool {
			if strings.HasPrefix(r.URL.Path, paths) {
				r.Header.Del("Upgrade")
			}
			return false
		}
	}
}

func answers(status int, when func(*http.Request) bool) func(*proxy, *Options) {
	return func(p *proxy, _ *Options) {
		p.before = func(w http.ResponseWriter, r *http.Request) bool {
			if when != nil && !when(r) {
				return false
			}
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("Location", "https://sso.example/login?next=x")
			http.Error(w, "<html>", status)
			return true
		}
	}
}

func TestEachSinOfAProxyHasItsSentence(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	off := func(by time.Duration) func(*proxy, *Options) {
		return func(_ *proxy, o *Options) { o.Clock = clock.NewFake(r.Now().Add(by)) }
	}
	for _, c := range []struct {
		sin  func(*proxy, *Options)
		want []string
	}{
		{stripsUpgrade("/"), []string{"problem upgrade: The proxy at 127.0.0.1:", "removes Upgrade", "proxy_http_version 1.1", "Z4J_TRANSPORT=longpoll"}},
		{stripsUpgrade("/ws/"), []string{"problem upgrade"}},
		{stripsUpgrade("/api/"), []string{"note upgrade: A WebSocket opens at /ws/agent, but not at other paths."}},
		{func(p *proxy, o *Options) { stripsUpgrade("/")(p, o); o.LongPoll = true }, []string{"note upgrade", "needs none"}},
		{func(p *proxy, o *Options) { stripsUpgrade("/")(p, o); o.Token, o.Agent = r.key, false }, []string{"problem upgrade"}},
		{answers(403, func(q *http.Request) bool { return q.Header.Get("Upgrade") != "" }), []string{"problem upgrade: No WebSocket gets through", "403"}},
		{func(p *proxy, _ *Options) { p.ModifyResponse = r.holdBack }, []string{"warning buffering: The proxy buffers responses", "proxy_buffering off"}},
		{answers(413, func(q *http.Request) bool { return q.ContentLength > 1<<10 }),
			[]string{"warning body_limit: The proxy refuses bodies of 8.0 KiB; 1.0 KiB pass.", "client_max_body_size 0"}},
		{answers(413, func(q *http.Request) bool { return q.ContentLength > 0 }), []string{"warning body_limit: The proxy refuses bodies of 1.0 KiB."}},
		{func(p *proxy, _ *Options) {
			p.transport.DialContext = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext
		}, []string{"warning client_address: All clients behind 127.0.0.2 count as one", "add `127.0.0.2` to `server.trusted_proxies`"}},
		{func(p *proxy, _ *Options) {
			good := p.Rewrite
			p.Rewrite = func(q *httputil.ProxyRequest) { good(q); q.Out.Header.Del("X-Forwarded-For") }
		}, []string{"warning client_address", "no X-Forwarded-For arrives"}},
		{off(-74 * time.Second), []string{"problem clock: This clock is 74 s behind the server's; agents are refused from 60 s on. Turn on NTP"}},
		{off(30 * time.Second), []string{"warning clock: This clock is 30 s ahead of"}},
		{off(5 * time.Second), nil},
		{answers(502, nil), []string{"problem server", "The proxy cannot reach the server"}},
		{answers(302, nil), []string{"problem server", "redirects to https://sso.example,"}},
		{answers(200, nil), []string{"problem server", "not from Signalbox"}},
		{func(_ *proxy, o *Options) { o.Token = secret.NewText("mistyped") }, []string{"problem credential", "Z4J_TOKEN", ErrRefused.Error()}},
	} {
		p := r.proxy()
		o := r.through(p)
		c.sin(p, &o)
		want(t, findings(t, o), c.want...)
	}
	if _, status := r.Admin("GET", "/status", nil); bytes.Contains(status, []byte("setup_fault")) {
		t.Errorf("the examinations have left a notice: %s", status)
	}
}

// holdBack reads a stream to its end before it passes anything on, and lets the server's time go by meanwhile.
func (r *rig) holdBack(resp *http.Response) error {
	if resp.Request.URL.Path != doctorapi.StreamPath {
		return nil
	}
	var read atomic.Bool
	pumped := make(chan struct{})
	go func() {
		defer close(pumped)
		for !testkit.LookOnce(read.Load) {
			r.Clock.Advance(streamHold)
		}
	}()
	all, err := io.ReadAll(resp.Body)
	read.Store(true)
	<-pumped
	_ = resp.Body.Close()
	resp.Body = io.NopCloser(bytes.NewReader(all))
	return err
}

func TestSilenceFindsAnIdleTimeout(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	const cutAfter60 = "warning idle: The connection was cut after 60 s of silence. Raise the proxy's read timeout to 90 s"
	for _, cuts := range []bool{false, true} {
		p, own := r.proxy(), clock.NewFake(r.Now())
		var cut atomic.Pointer[context.CancelFunc] // of the latest request
		o := r.through(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			ctx, cancel := context.WithCancel(q.Context())
			defer cancel()
			cut.Store(&cancel)
			p.ServeHTTP(w, q.WithContext(ctx))
		}))
		o.Slow, o.Clock = true, own
		go func() {
			own.BlockUntil(1)
			if own.Advance(60 * time.Second); cuts {
				(*cut.Load())()
			} else {
				own.Advance(15 * time.Second)
			}
		}()
		if got := findings(t, o); cuts {
			want(t, got, cutAfter60)
		} else {
			want(t, got)
		}
	}

	// Without sockets it is a stream that stays silent.
	for _, cuts := range []bool{false, true} {
		p := r.proxy()
		o := r.through(p)
		stripsUpgrade("/")(p, &o)
		o.Slow, o.LongPoll = true, true
		p.ModifyResponse = func(resp *http.Response) error {
			switch {
			case resp.Request.URL.RawQuery != "hold=75":
				return nil
			case cuts:
				r.Clock.Advance(60 * time.Second)
				return errors.New("timed out")
			}
			return r.holdBack(resp)
		}
		if _, got, _ := strings.Cut(findings(t, o), "\n"); cuts {
			want(t, got, cutAfter60)
		} else {
			want(t, got)
		}
	}
}

// No packet goes to these addresses: the test's own dialer decides what becomes of each.
func TestEveryAddressOfANameIsTried(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	front := r.through(r.proxy()).URL.Host
	for _, c := range []struct {
		addrs string
		err   error // of all but 192.0.2.1
		want  []string
	}{
		{"2001:db8::1 192.0.2.1", syscall.ECONNREFUSED, []string{"warning dns: The AAAA record 2001:db8::1 answers, but does not connect. Remove it, or listen on `[::]`."}},
		{"192.0.2.9 192.0.2.1", syscall.ETIMEDOUT, []string{"warning dns: The A record 192.0.2.9"}},
		{"2001:db8::1 192.0.2.1", syscall.ENETUNREACH, nil},
		{"::1 192.0.2.1", syscall.ECONNREFUSED, nil},
		{"192.0.2.9", syscall.ECONNREFUSED, []string{"problem dns: No address of signalbox.test connects: connection refused.", ErrUnreachable.Error()}},
		{"", nil, []string{"problem dns: signalbox.test does not resolve", ErrUnreachable.Error()}},
	} {
		o := r.at("http://signalbox.test")
		o.Token, o.Agent = r.key, false
		o.Resolve = func(context.Context, string, string) (addrs []netip.Addr, err error) {
			for a := range strings.FieldsSeq(c.addrs) {
				addrs = append(addrs, netip.MustParseAddr(a))
			}
			if addrs == nil {
				err = errors.New("no such host")
			}
			return addrs, err
		}
		o.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
			if address == "192.0.2.1:80" {
				return net.Dial("tcp", front)
			}
			return nil, c.err
		}
		want(t, findings(t, o), c.want...)
		if c.addrs == "" {
			o.Token, o.Agent = r.token, true
			want(t, findings(t, o), "problem tls: Agents refuse plain http")
		}
	}
}
