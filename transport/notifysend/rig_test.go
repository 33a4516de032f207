package notifysend

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"go.uber.org/goleak"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/notify"
)

// proxyAddress exists only for the dialer of a world.
const proxyAddress = "proxy.test:3128"

func TestMain(m *testing.M) {
	// The standard library reads these once for the process.
	for name, value := range map[string]string{"HTTPS_PROXY": "http://" + proxyAddress, "HTTP_PROXY": "", "http_proxy": "", "NO_PROXY": "",
		"no_proxy": ""} {
		_ = os.Setenv(name, value)
	}
	goleak.VerifyTestMain(m)
}

const token = "hidden-token"

var (
	start   = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	message = notify.Message{ID: uuid.MustParse("3f2b8c1e-6a4d-4e7f-9b10-2c5d7e8f9a01"), CreatedAt: start, Subject: "[one] task failed: café",
		Text: "task failed\n\n.a line with a dot\n", Body: []byte(`{"id":"x"}`)}
)

func newSender(t *testing.T) *Sender {
	s := New(Options{Version: "1.2.3", Clock: clock.NewFake(start)})
	t.Cleanup(s.Close)
	return s
}

// failure is what an error tells the outbox; the zero value for a delivery.
func failure(t *testing.T, err error) notify.SendError {
	t.Helper()
	e := &notify.SendError{}
	if err != nil && !errors.As(err, &e) {
		t.Fatalf("no SendError: %v", err)
	}
	return *e
}

// call is a request as a mock has received it.
type call struct {
	*http.Request
	body string
}

// String is the request on one line, without the headers that every request has.
func (c *call) String() string {
	line := c.Method + " http://"
	if c.TLS != nil {
		line = c.Method + " https://"
	}
	line += c.Host + c.URL.RequestURI()
	for _, name := range slices.Sorted(maps.Keys(c.Header)) {
		if !slices.Contains([]string{"Accept-Encoding", "Connection", "Content-Length", "User-Agent"}, name) {
			line += " [" + name + ": " + c.Header.Get(name) + "]"
		}
	}
	return strings.TrimSpace(line + " " + strings.ReplaceAll(c.body, "\n", `\n`))
}

// world is a Sender whose every connection ends at one mock, whatever host it names. The only way to https is the proxy of
// HTTPS_PROXY.
type world struct {
	*Sender
	t           *testing.T
	certificate *x509.Certificate

	mu    sync.Mutex
	serve func(http.ResponseWriter, *call)
	calls []*call
}

func newWorld(t *testing.T, serve func(http.ResponseWriter, *call)) *world {
	w := &world{t: t, serve: serve}
	plain, secure := httptest.NewServer(w), httptest.NewUnstartedServer(w)
	secure.Config.ErrorLog, secure.EnableHTTP2 = log.New(io.Discard, "", 0), true
	secure.StartTLS()
	proxy := httptest.NewServer(tunnelTo(secure.Listener.Addr().String()))
	w.certificate = secure.Certificate()
	roots := x509.NewCertPool()
	roots.AddCert(w.certificate)
	w.Sender = New(Options{Clock: clock.NewFake(start), Hostname: "box", TLS: &tls.Config{RootCAs: roots, ServerName: "example.com"},
		Dial: func(_ context.Context, network, address string) (net.Conn, error) {
			if address == proxyAddress {
				return net.Dial(network, proxy.Listener.Addr().String())
			}
			return net.Dial(network, plain.Listener.Addr().String())
		}})
	w.transport.TLSHandshakeTimeout, w.transport.HTTP2 = 0, nil // a loaded machine may take longer
	for _, end := range []func(){plain.Close, secure.Close, secure.CloseClientConnections, proxy.Close, w.Close} {
		t.Cleanup(end)
	}
	return w
}

func tunnelTo(address string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		far, err := net.Dial("tcp", address)
		if err != nil {
			return
		}
		defer far.Close()
		near, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		fmt.Fprint(near, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			defer near.Close()
			_, _ = io.Copy(near, far)
		}()
		_, _ = io.Copy(far, near)
	}
}

func (w *world) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	c := &call{r, string(body)}
	w.mu.Lock()
	w.calls = append(w.calls, c)
	serve := w.serve
	w.mu.Unlock()
	serve(out, c)
}

// become changes the mock and forgets its calls.
func (w *world) become(serve func(http.ResponseWriter, *call)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.serve, w.calls = serve, nil
}

// seen are the calls, a line each.
func (w *world) seen() (all []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.calls {
		all = append(all, c.String())
	}
	return all
}

func (w *world) send(url string, m notify.Message) notify.SendError {
	w.t.Helper()
	return failure(w.t, w.sendService(w.t.Context(), notify.Settings{"url": url}, m))
}

// says is a mock with one answer; header are names and values in turn.
func says(status int, body string, header ...string) func(http.ResponseWriter, *call) {
	return func(w http.ResponseWriter, _ *call) {
		for pair := range slices.Chunk(header, 2) {
			w.Header().Set(pair[0], pair[1])
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}
