package archivejoin

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"signalbox/appliance/kit/loopback"
)

// connectTimeout is short, because the link's next address may be the right one.
const connectTimeout = 7 * time.Second

// Server is the server as a joining machine reaches it.
type Server struct {
	URL string // base
	CA  []byte // the pinned CA in PEM form; nil without a pin
	// CertificateName is the name to expect in the certificate, if that lacks the host of URL.
	CertificateName string
	Client          *http.Client // verifies the server
}

// WithoutLocalTLS returns the plain address of a server with the built-in CA that was found on loopback. The server serves that address
// with TLS on or off, so a daemon beside it does not depend on the flags of the next start.
func (s *Server) WithoutLocalTLS() *Server {
	u, err := url.Parse(s.URL)
	if err != nil || s.CA == nil || u.Port() == "" || !loopback.Is(u.Hostname()) {
		return s
	}
	u.Scheme = "http"
	return &Server{URL: u.String(), Client: s.Client}
}

// ControlURL is the address of the daemons' WebSocket below a base URL.
func ControlURL(base string) string { return "ws" + strings.TrimPrefix(base, "http") + "/daemon/v2" }

// ServerOf is the server of a daemon that has joined, with the trust that it has in it.
func ServerOf(control string, trust *tls.Config) *Server {
	base := "http" + strings.TrimSuffix(strings.TrimPrefix(control, "ws"), "/daemon/v2")
	return &Server{URL: base, CertificateName: trust.ServerName, Client: newClient(trust)}
}

// Find returns the first address of the link that proves to have the pinned CA. It sends no secret. Without a pin it contacts
// nobody, and the client trusts roots, or the system's if that is nil.
func (l Link) Find(ctx context.Context, roots *x509.CertPool) (*Server, error) {
	if l.CA == "" {
		return &Server{URL: l.Server, Client: newClient(&tls.Config{RootCAs: roots})}, nil
	}
	var failures []string
	hostname, _ := os.Hostname() // without one, no link names this machine
	for _, base := range l.ServersFrom(hostname) {
		s, err := findPinned(ctx, base, l.CA)
		if err == nil {
			return s, nil
		}
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err
		}
		failures = append(failures, fmt.Sprintf("%s: %v", base, err))
	}
	return nil, errors.New(strings.Join(failures, "; "))
}

func findPinned(ctx context.Context, base, pin string) (*Server, error) {
	// Nothing can be verified before the CA is here. The pin vouches for the CA, and the CA then for the connection.
	resp, text, err := get(ctx, newClient(&tls.Config{InsecureSkipVerify: true}), base)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		block = &pem.Block{}
	}
	if sum := sha256.Sum256(block.Bytes); hex.EncodeToString(sum[:]) != pin {
		return nil, errors.New("this server does not have the certificate authority that the link pins")
	}
	s := &Server{URL: base, CA: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: block.Bytes})}
	// The built-in CA signs for its own server alone and always for localhost, so a forwarded address needs no entry there.
	if resp.TLS.PeerCertificates[0].VerifyHostname(resp.Request.URL.Hostname()) != nil {
		s.CertificateName = "localhost"
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.CA)
	s.Client = newClient(&tls.Config{RootCAs: roots, ServerName: s.CertificateName})
	_, _, err = get(ctx, s.Client, base)
	return s, err
}

func get(ctx context.Context, c *http.Client, base string) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+Path, nil)
	if err != nil {
		return nil, nil, err
	}
	resp, err := c.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, nil, fmt.Errorf("it responded with %s", resp.Status)
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxMessage))
	return resp, text, err
}

// newClient follows no redirect, which would take the code elsewhere.
func newClient(c *tls.Config) *http.Client {
	return &http.Client{Timeout: 30 * time.Second, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: c, DisableKeepAlives: true,
			DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: connectTimeout}}
}
