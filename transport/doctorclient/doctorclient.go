// Package doctorclient examines the way from this machine to a server, as an agent would take it.
package doctorclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/doctor"
	"signalbox/transport"
	"signalbox/transport/doctorapi"
)

// Options say which way to examine. URL, Token and Timeout are required.
type Options struct {
	URL      *url.URL
	Token    secret.Text
	Agent    bool           // the token is an agent's, not an API key
	LongPoll bool           // that agent needs no WebSocket
	Roots    *x509.CertPool // nil: the system's
	Slow     bool           // also stay silent for Silence
	Timeout  time.Duration  // for one step

	Bodies  []int64     // sizes to upload, rising; nil: 1, 8 and 32 MiB
	Clock   clock.Clock // nil: the system's
	Proxy   func(*http.Request) (*url.URL, error)
	Resolve func(ctx context.Context, network, host string) ([]netip.Addr, error)
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
}

// Why an examination ended early. The last result of the report has the words.
var (
	ErrUnreachable = errors.New("nothing answers at the address")
	ErrRefused     = errors.New("the credential is refused")
)

// exam is one examination.
type exam struct {
	Options
	http      *http.Client
	reachable []string // host:port, by address; empty behind a forward proxy
	report    doctor.Report
}

// Examine returns the report, also beside an error.
func Examine(ctx context.Context, o Options) (doctor.Report, error) {
	e := &exam{Options: o}
	e.setDefaults()
	defer e.http.CloseIdleConnections()
	if e.Agent && e.URL.Scheme == "http" && !loopback.Is(e.URL.Hostname()) {
		return doctor.Report{doctor.TLS.Is(doctor.Problem, "Agents refuse plain http to another machine, so the token was not sent.").
			Do("Give the server TLS or a proxy that has it, and write https://.")}, nil
	}
	if err := e.resolve(ctx); err != nil {
		return e.report, cmp.Or(ctx.Err(), err)
	}
	if answered, err := e.greet(ctx); !answered {
		return e.report, cmp.Or(ctx.Err(), err)
	}
	sockets := e.upgrade(ctx)
	e.add(e.buffering(ctx))
	e.add(e.bodyLimit(ctx))
	e.add(e.idle(ctx, sockets))
	return e.report, ctx.Err()
}

func (e *exam) setDefaults() {
	if e.Bodies == nil {
		e.Bodies = []int64{1 << 20, 8 << 20, doctorapi.MaxBody}
	}
	if e.Clock == nil {
		e.Clock = clock.System()
	}
	if e.Proxy == nil {
		e.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
	}
	if e.Resolve == nil {
		e.Resolve = net.DefaultResolver.LookupNetIP
	}
	if e.Dial == nil {
		e.Dial = new(net.Dialer).DialContext
	}
	e.http = &http.Client{
		// HTTP/1.1, as agents speak it.
		Transport:     &http.Transport{Proxy: e.Proxy, DialContext: e.connect, TLSClientConfig: e.tlsConfig(), ExpectContinueTimeout: 2 * time.Second},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func (e *exam) tlsConfig() *tls.Config {
	return &tls.Config{RootCAs: e.Roots, MinVersion: tls.VersionTLS12, Time: e.Clock.Now}
}

func (e *exam) add(r doctor.Result) { e.report = append(e.report, r) }

func (e *exam) url(path string) string { return strings.TrimRight(e.URL.String(), "/") + path }

func (e *exam) header() http.Header {
	return http.Header{"Authorization": {"Bearer " + e.Token.Reveal()}, "User-Agent": {doctorapi.UserAgent}}
}

// send makes a request with a body of size zeros. Any answer but 200 is a *refusal.
func (e *exam) send(ctx context.Context, method, path string, size int64) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, e.url(path), nil)
	if err != nil {
		return nil, err
	}
	req.Header = e.header()
	if size > 0 {
		req.Body, req.ContentLength = io.NopCloser(io.LimitReader(zeros{}, size)), size
		req.Header.Set("Content-Type", "application/octet-stream")
		req.Header.Set("Expect", "100-continue") // lets a refusal arrive before the connection breaks
	}
	resp, err := e.http.Do(req)
	if wrapped := (*url.Error)(nil); errors.As(err, &wrapped) {
		return nil, wrapped.Err
	}
	if err == nil && resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		return nil, refusalOf(resp)
	}
	return resp, err
}

// maxAnswer is more than any of the routes sends.
const maxAnswer = 16 << 10

// ask is send for an answer in JSON, within the timeout.
func (e *exam) ask(ctx context.Context, method, path string, size int64, out any) error {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	resp, err := e.send(ctx, method, path, size)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err == nil && json.Unmarshal(data, out) != nil {
		return &refusal{status: resp.StatusCode}
	}
	return err
}

type zeros struct{}

// Read never ends.
func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// refusal is an answer other than the one that was asked for.
type refusal struct {
	status        int
	code, message string // "" unless Signalbox has answered
	location      string
}

func refusalOf(resp *http.Response) *refusal {
	var env transport.Envelope
	data, _ := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	r := &refusal{status: resp.StatusCode}
	if json.Unmarshal(data, &env) == nil && env.Error != "" && env.Details != nil {
		r.code, r.message = env.Error, env.Message
	}
	if to, err := resp.Location(); err == nil && resp.StatusCode/100 == 3 {
		r.location = to.Scheme + "://" + to.Host
	}
	return r
}

func (r *refusal) Error() string {
	if r.code != "" {
		return fmt.Sprintf("Signalbox answers %d: %.300s", r.status, r.message)
	}
	return fmt.Sprintf("the response is %d, and not from Signalbox", r.status)
}

// asRefusal returns the refusal in err, or one with status 0.
func asRefusal(err error) refusal {
	if r := (*refusal)(nil); errors.As(err, &r) {
		return *r
	}
	return refusal{}
}

// unchecked is the result of a check that something else has got in the way of. It is a warning, because an exit code of 0 must
// mean that the way works.
func unchecked(c doctor.Check, err error) doctor.Result {
	return c.Is(doctor.Warning, "This could not be checked: %v.", err).Do("Try again; on a slow line, raise `--request-timeout`.")
}
