package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/crypto/acme"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/clock"
)

// reached is a connection that came in at an address.
type reached struct {
	net.Conn
	ip net.IP
}

func (r reached) LocalAddr() net.Addr { return &net.TCPAddr{IP: r.ip} }

// visit makes a handshake with a host name or address, and returns the certificate if the authority vouches for it.
func visit(k *Keeper, a *Authority, host string) (*x509.Certificate, error) {
	client, server := net.Pipe()
	defer client.Close()
	go func() {
		defer server.Close()
		_ = tls.Server(reached{server, net.ParseIP(host)}, k.Config()).Handshake()
	}()
	c := tls.Client(client, &tls.Config{ServerName: host, InsecureSkipVerify: true})
	if err := c.Handshake(); err != nil {
		return nil, err
	}
	leaf, roots := c.ConnectionState().PeerCertificates[0], x509.NewCertPool()
	roots.AddCert(a.pair.Leaf)
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host, CurrentTime: k.Clock.Now()})
	return leaf, err
}

// run runs the keeper, and returns what moves the clock and waits until its loops sleep again.
func run(t *testing.T, k *Keeper, loops int) (pass func(time.Duration)) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); k.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	c := k.Clock.(*clock.Fake)
	c.BlockUntil(loops)
	return func(d time.Duration) { c.Advance(d); c.BlockUntil(loops) }
}

func ownKeeper(t *testing.T) *Keeper {
	own := start(placeIn(t.TempDir()), "nas", "*.lan", "127.0.0.1")
	return &Keeper{Own: own, Clock: own.clock}
}

func TestOwnCertificateRenewsItself(t *testing.T) {
	k := ownKeeper(t)
	a, pass := k.Own.Authority, run(t, k, 1)
	first := testkit.Must(visit(k, a, "nas"))
	testkit.Must(visit(k, a, "192.0.2.7"))
	if pass(59 * day); !testkit.Must(visit(k, a, "box.lan")).Equal(first) {
		t.Error("renewed early")
	}
	pass(2 * day)
	if stored := testkit.Must(readPair(k.Own.place.Path(serverFile))).Leaf; !stored.NotAfter.Equal(begin.Add(151 * day)) {
		t.Errorf("without a handshake, the stored one ends %v", stored.NotAfter)
	}
	check(os.RemoveAll(k.Own.place.Path(""))) // nothing can be stored any more
	pass(10 * 365 * day)
	testkit.Must(visit(k, a, "nas"))
	testkit.Must(visit(k, a, "192.0.2.7"))
	if k.Trouble() != "" {
		t.Error(k.Trouble())
	}
	if pass((10*365 - 161) * day); !strings.Contains(k.Trouble(), "built-in CA expires in 100 days") {
		t.Errorf("trouble: %q", k.Trouble())
	}
}

func TestAHandshakeFollowsAClockThatWasSet(t *testing.T) {
	k := ownKeeper(t)
	for _, jump := range []time.Duration{400 * day, -200 * day} {
		k.Clock.(*clock.Fake).Advance(jump)
		testkit.Must(visit(k, k.Own.Authority, "nas"))
	}
}

func TestClientsComeByAnyAddressButNotByAnyName(t *testing.T) {
	k := ownKeeper(t)
	a := k.Own.Authority
	if !testkit.Must(visit(k, a, "2001:db8::7")).Equal(testkit.Must(visit(k, a, "2001:db8::7"))) {
		t.Error("each handshake has a certificate of its own")
	}
	for i := range maxAddresses + 2 {
		testkit.Must(k.Own.get(&tls.ClientHelloInfo{Conn: reached{ip: net.IPv4(127, 0, 1, byte(i))}}))
	}
	if n := len(k.Own.byAddress); n > maxAddresses {
		t.Errorf("%d certificates are kept", n)
	}
	if _, err := visit(k, a, "bank.example"); !errors.As(err, new(x509.HostnameError)) {
		t.Errorf("a stranger's name: %v", err)
	}
}

// publicAuthority stands in for the orders, which the interop tests make at a real one.
type publicAuthority struct {
	*Authority
	orders atomic.Int32
	fails  atomic.Pointer[error]
}

func (p *publicAuthority) serve(dir, directory string, c clock.Clock) *ACME {
	a := testkit.Must(NewACME(ACMEOptions{DataDir: dir, Hosts: []string{"box.example"}, Directory: directory, Clock: c, Log: zerolog.Nop()}))
	a.order = func(_ context.Context, host string) (*tls.Certificate, error) {
		p.orders.Add(1)
		if err := p.fails.Load(); err != nil {
			return nil, *err
		}
		return p.issue([]string{host}, c.Now())
	}
	return a
}

func newPublicAuthority(t *testing.T) *publicAuthority {
	return &publicAuthority{Authority: testkit.Must(Place{DataDir: t.TempDir()}.Open(begin, false))}
}

func TestOrdersAreRepeatedAndRenewed(t *testing.T) {
	p, c, dir := newPublicAuthority(t), clock.NewFake(begin), t.TempDir()
	k := &Keeper{ACME: p.serve(dir, "https://one", c), Clock: c}
	unreachable := new(error(&challengeError{"Timeout during connect."}))
	p.fails.Store(unreachable)
	pass := run(t, k, 1)
	is := func(orders int32, trouble string) {
		t.Helper()
		if got := k.Trouble(); p.orders.Swap(0) != orders || !strings.Contains(got, trouble) || trouble == "" && got != "" {
			t.Fatalf("not %d orders, or trouble %q", orders, got)
		}
	}
	for range 60 {
		if _, err := visit(k, p.Authority, "box.example"); err == nil {
			t.Fatal("served without a certificate")
		}
		pass(time.Minute)
	}
	is(5, "box.example has no certificate. The CA could not verify the name: Timeout during connect. It must reach this server at box.example:443")
	p.fails.Store(nil)
	pass(2 * time.Minute)
	is(1, "")
	first := testkit.Must(visit(k, p.Authority, "BOX.example"))
	pass(59 * day)
	is(0, "")

	p.fails.Store(new(error(&acme.Error{ProblemType: "urn:ietf:params:acme:error:rateLimited", Header: http.Header{"Retry-After": {"86400"}}})))
	pass(2 * day)
	pass(23 * time.Hour)
	is(1, "")
	p.fails.Store(unreachable)
	pass(9 * day)
	is(1, "box.example expires in 19 days, on 2027-04-01. The CA could not verify")
	p.fails.Store(nil)
	pass(time.Hour)
	is(1, "")
	second := testkit.Must(visit(k, p.Authority, "box.example"))
	if second.Equal(first) || !p.serve(dir, "https://one", c).name("box.example").pair.Leaf.Equal(second) {
		t.Error("the new certificate is not served, or not found by the next start")
	}
	if p.serve(dir, "https://two", c).name("box.example").pair != nil {
		t.Error("another directory takes over the certificate")
	}
}

func TestEachNameHasItsSource(t *testing.T) {
	p, k := newPublicAuthority(t), ownKeeper(t)
	k.ACME = p.serve(t.TempDir(), "https://one", k.Clock)
	run(t, k, 2)
	public := testkit.Must(visit(k, p.Authority, "box.example"))
	testkit.Must(visit(k, k.Own.Authority, "nas"))
	testkit.Must(visit(k, k.Own.Authority, "192.0.2.7"))

	alone := &Keeper{ACME: k.ACME, Clock: k.Clock}
	if leaf, _ := visit(alone, p.Authority, "192.0.2.7"); !public.Equal(leaf) {
		t.Error("a client that came by address did not get the first name's certificate")
	}
	if leaf, _ := visit(alone, p.Authority, "stranger.example"); leaf != nil || p.orders.Load() != 1 {
		t.Errorf("a stranger's name was served, or one of %d orders", p.orders.Load())
	}
}

func TestFilesAreOverdueByTheirLifetime(t *testing.T) {
	for _, c := range []struct {
		life, left time.Duration
		want       string
	}{
		{90 * day, 21 * day, ""}, {90 * day, 19 * day, "expires in 19 days"}, {825 * day, 21 * day, ""},
		{day, 6 * time.Hour, ""}, {day, 5 * time.Hour, "expires at 17:00 UTC on 2027-01-01"}, {day, -day, "expired on 2026-12-31"},
	} {
		leaf := &x509.Certificate{DNSNames: []string{"nas"}, NotBefore: begin.Add(c.left - c.life), NotAfter: begin.Add(c.left)}
		k := Keeper{Files: func() *tls.Certificate { return &tls.Certificate{Leaf: leaf} }, Clock: clock.NewFake(begin)}
		if got := k.Trouble(); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%v of %v: %q", c.left, c.life, got)
		}
	}
}

func TestAnOrderSaysWhyItFailed(t *testing.T) {
	asked := make(chan struct{})
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/limited":
			w.WriteHeader(http.StatusTooManyRequests)
			fmt.Fprint(w, `{"type":"urn:ietf:params:acme:error:rateLimited","detail":"too many\norders."}`)
		case "/silent":
			close(asked)
			<-r.Context().Done()
		default:
			fmt.Fprint(w, "a web page")
		}
	}))
	defer server.Close()
	trusted := x509.NewCertPool()
	trusted.AddCert(server.Certificate())
	order := func(ctx context.Context, path string, roots *x509.CertPool) string {
		a := testkit.Must(NewACME(ACMEOptions{DataDir: t.TempDir(), Hosts: []string{"box.example"}, Directory: server.URL + path, Roots: roots,
			Clock: clock.NewFake(begin), Log: zerolog.Nop()}))
		_, _ = a.renew(ctx, "box.example")
		return a.states()[0].Trouble
	}
	for want, got := range map[string]string{
		"limit of the CA is reached: too many orders. ": order(t.Context(), "/limited", trusted),
		"/page did not get through":                     order(t.Context(), "/page", trusted),
		"Name its CA in server.acme_ca_file":            order(t.Context(), "/page", x509.NewCertPool()),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	go func() { <-asked; stop() }()
	if got := order(ctx, "/silent", trusted); got != "" {
		t.Errorf("a stop counts as a failure: %s", got)
	}
}
