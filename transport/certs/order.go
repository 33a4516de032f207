package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"
)

const (
	orderTimeout = 5 * time.Minute
	maxAnswer    = 1 << 20
	maxReason    = 400 // characters of the authority's words that are repeated
)

// orderByAutocert gives each order a manager of its own. One that stayed would renew by timers that nobody can stop, and keep its
// failures to itself. The timer that this one leaves behind finds its line closed.
func (a *ACME) orderByAutocert(ctx context.Context, host string) (*tls.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	l := &line{ctx: ctx, next: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
		TLSHandshakeTimeout: 30 * time.Second, TLSClientConfig: &tls.Config{RootCAs: a.Roots, MinVersion: tls.VersionTLS12}}}
	m := &autocert.Manager{Prompt: autocert.AcceptTOS, HostPolicy: autocert.HostWhitelist(host), Email: a.Email,
		Client: &acme.Client{Key: a.account, DirectoryURL: a.Directory, UserAgent: "signalbox", HTTPClient: &http.Client{Transport: l},
			RetryBackoff: retryBriefly}}
	a.change(host, func(n *publicName) { n.ordering = m })
	defer a.change(host, func(n *publicName) { n.ordering = nil })

	var pair *tls.Certificate
	done := make(chan error, 1)
	go func() {
		var err error
		// The cipher suite asks for an ECDSA key.
		pair, err = m.GetCertificate(&tls.ClientHelloInfo{ServerName: host, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}})
		done <- err
	}()
	select {
	case <-ctx.Done():
		return nil, fmt.Errorf("no certificate within %v: %w", orderTimeout, ctx.Err())
	case err := <-done:
		if failed := l.failed.Load(); err != nil && failed != nil {
			return nil, failed
		}
		return pair, err
	}
}

// retryBriefly repeats a request a few times, as after a stale nonce. Longer waits are between orders, where they are told.
func retryBriefly(n int, _ *http.Request, resp *http.Response) time.Duration {
	if n > 4 || resp.StatusCode == http.StatusTooManyRequests {
		return 0
	}
	return time.Duration(n) * 500 * time.Millisecond
}

// line carries the requests of one order and ends with it. It notes why a challenge failed, which autocert does not pass on.
type line struct {
	ctx    context.Context
	next   http.RoundTripper
	failed atomic.Pointer[challengeError]
}

// challengeError is the authority's account of its visit.
type challengeError struct {
	Detail string `json:"detail"`
}

func (e *challengeError) Error() string { return e.Detail }

func (l *line) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := l.next.RoundTrip(req.WithContext(l.ctx))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, err
	}
	var authorization struct {
		Challenges []struct {
			Error *challengeError `json:"error"`
		} `json:"challenges"`
	}
	if json.Unmarshal(body, &authorization) == nil {
		for _, c := range authorization.Challenges {
			if c.Error != nil {
				l.failed.Store(c.Error)
			}
		}
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

// explain says why an order failed and what to do about it.
func explain(host, directory string, err error) string {
	var (
		challenge *challengeError
		refusal   *acme.Error
		untrusted x509.UnknownAuthorityError
	)
	_, limited := acme.RateLimit(err)
	switch {
	case errors.As(err, &challenge):
		return fmt.Sprintf("The CA could not verify the name: %s. It must reach this server at %s:443 from outside, with no proxy "+
			"that ends TLS in between; check DNS, firewall and port forwarding.", reason(challenge.Detail), host)
	case errors.As(err, &refusal) && limited:
		return fmt.Sprintf("A rate limit of the CA is reached: %s. The next order waits for it.", reason(refusal.Detail))
	case errors.As(err, &refusal) && refusal.StatusCode < 500:
		return fmt.Sprintf("The CA refused the order: %s. Check server.acme_hosts, acme_email and acme_directory; a name that is "+
			"not public needs server.tls = \"internal\".", reason(refusal.Detail))
	case errors.As(err, &untrusted):
		return fmt.Sprintf("The certificate of %s is not trusted. Name its CA in server.acme_ca_file.", directory)
	}
	return fmt.Sprintf("The order at %s did not get through: %s. Check server.acme_directory, and that this machine can reach it.",
		directory, reason(err.Error()))
}

// reason makes part of a sentence from what another server said.
func reason(text string) string {
	return strings.TrimSuffix(fmt.Sprintf("%.*s", maxReason, strings.Join(strings.Fields(text), " ")), ".")
}
