// Package torrenthttp is the HTTP that the drivers of torrent clients share: bounded in time and size, without redirects, and
// with errors that quote neither the request nor the answer.
package torrenthttp

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/kit/fault"
)

// Limits of an answer, in bytes.
const (
	// Small is enough for all that is no list.
	Small = 1 << 20
	// List is enough for 100,000 torrents, or the files of the largest.
	List = 256 << 20
)

// timeout is for one call. A client with very many torrents on a small machine needs tens of seconds to list them.
const timeout = 2 * time.Minute

// Peer is one torrent client.
type Peer struct {
	// Name is the program's, for messages.
	Name string
	// URL has no slash at its end.
	URL  string
	host string
	http *http.Client
}

// New checks the address and makes no call.
func New(name, address string) (*Peer, error) {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return nil, fault.Field("url", "must begin with http:// or https:// and name a host")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return nil, fault.Field("url", "must hold no user, password, ? or #")
	}
	return &Peer{Name: name, URL: strings.TrimRight(u.String(), "/"), host: u.Host, http: &http.Client{
		// No proxy of the environment: the client shares its disks with this machine, and the password is for it alone.
		Transport:     &http.Transport{DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext, IdleConnTimeout: 4 * time.Second, MaxIdleConnsPerHost: 4},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       timeout,
	}}, nil
}

// Close ends the idle connections.
func (p *Peer) Close() { p.http.CloseIdleConnections() }

// Do sends a request and hands the answer to read, whose body ends after limit bytes. An error of read that is no fault is taken
// for one of reading the body.
func (p *Peer) Do(req *http.Request, limit int64, read func(*http.Response) error) error {
	resp, err := p.http.Do(req)
	if err != nil {
		return p.failed(req.Context(), err)
	}
	defer resp.Body.Close()
	resp.Body = http.MaxBytesReader(nil, resp.Body, limit)
	err = read(resp)
	_, _ = io.CopyN(io.Discard, resp.Body, 4096) // so that the connection can be used again
	if err == nil || errors.As(err, new(*fault.Error)) {
		return err
	}
	return p.failed(req.Context(), err)
}

func (p *Peer) failed(ctx context.Context, err error) error {
	var (
		large   *http.MaxBytesError
		errno   syscall.Errno
		network net.Error
	)
	why := "the connection was lost"
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.As(err, &large):
		return backend.Fail("LIMIT_EXCEEDED", "%s answers with more than %d bytes", p.Name, large.Limit)
	case errors.As(err, new(*json.SyntaxError)), errors.As(err, new(*json.UnmarshalTypeError)):
		return p.Stranger()
	case errors.As(err, new(*net.DNSError)):
		why = "its name is not known"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		why = "its certificate is not trusted"
	case errors.Is(err, http.ErrSchemeMismatch):
		why = "it speaks http, not https"
	case errors.As(err, &errno):
		why = errno.Error()
	case errors.As(err, &network) && network.Timeout():
		why = "it timed out"
	}
	return client.Unavailable(client.TopicReach, "%s at %s cannot be reached: %s", p.Name, p.host, why)
}

// Stranger is the error of an answer that the client would not give.
func (p *Peer) Stranger() error {
	return client.Unavailable(client.TopicReach, "the service at %s is not the interface of %s; check the address", p.URL, p.Name)
}

// Unexpected is the error of a status that a call has no meaning for.
func (p *Peer) Unexpected(call string, status int) error {
	if status/100 == 3 {
		return client.Unavailable(client.TopicReach, "%s redirects to another address, where no password is sent; configure that one", p.URL)
	}
	return client.Unavailable(client.TopicReach, "%s at %s answers %s with HTTP status %d", p.Name, p.URL, call, status)
}

// IsHash reports hexadecimal text of that many digits, in lower case. A handle must be one of 40: to both clients other words,
// or none, mean all torrents.
func IsHash(s string, digits int) bool {
	return len(s) == digits && strings.Trim(s, "0123456789abcdef") == ""
}

// CheckHandles refuses a list that is empty or has something else than handles.
func CheckHandles(handles ...string) error {
	ok := len(handles) > 0
	for _, h := range handles {
		ok = ok && IsHash(h, 40)
	}
	if !ok {
		return backend.Fail("INVALID_ARGUMENT", "a torrent must be named by its hash")
	}
	return nil
}
