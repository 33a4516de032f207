package cli

import (
	"bytes"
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
	"net/http/httptrace"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/ops/datadir"
	"signalbox/appliance/ops/doctor"
	"signalbox/store"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

const (
	APIPrefix = "/api/v1"
	// MaxAnswer bounds what one answer may take of our memory: a page of 500 commands with large payloads fits.
	MaxAnswer = 64 << 20
	// MaxSecretFile bounds reading a key file, so that a wrong path to a device or log does not.
	MaxSecretFile = 64 << 10
)

// Client speaks the operator REST surface of one appliance.
type Client struct {
	HTTP        *http.Client
	Base        string // scheme and authority, with an optional path prefix, no trailing slash
	Target      string // what to call it in messages
	Hint        string // what to do when it cannot be reached
	Token       string // API key; empty over the unix socket
	Timeout     time.Duration
	inspect     func(*http.Response) // sees every response; may be nil
	beforeWrite func()               // may be nil
	err         error                // see Err
}

// Client opens a client of the server that the flags and the environment name. If they are wrong, each request and each
// lookup of a name returns that error, just as it would report a server that cannot be reached.
func (o *Options) Client() *Client {
	c, err := o.chooseClient()
	if err != nil {
		return &Client{err: err}
	}
	return c
}

// Err returns the error that kept the client from opening. Only a command that prompts, prints or writes a file before its
// first request needs to check it.
func (c *Client) Err() error { return c.err }

// chooseClient picks the transport. A flag wins over the environment as a whole: --data-dir means the socket even when
// SIGNALBOX_SERVER is set.
func (o *Options) chooseClient() (*Client, error) {
	server := o.Server
	if server == "" && o.DataDir == "" {
		server = o.Stdio.Getenv("SIGNALBOX_SERVER")
	}
	if server == "" {
		return o.SocketClient()
	}
	if o.Server != "" && o.DataDir != "" {
		return nil, Usagef("--server and --data-dir exclude each other: one is remote, one is local")
	}
	origin := "--server"
	if o.Server == "" {
		origin = "SIGNALBOX_SERVER"
	}
	return o.RemoteClient(origin, server)
}

// SocketClient is for commands that must reach the local server, whatever --server says. Others use Client.
func (o *Options) SocketClient() (*Client, error) {
	cfg, err := o.LocalConfig()
	if err != nil {
		return nil, err
	}
	path := cfg.AdminSocketPath()
	dialer := &net.Dialer{}
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", path)
		},
		DisableCompression: true,
	}
	c := &Client{
		HTTP:    &http.Client{Transport: transport, CheckRedirect: RefuseRedirect},
		Base:    "http://signalbox",
		Target:  path,
		Hint:    "is `signalbox serve` running? Name another data directory with --data-dir, a remote server with --server",
		Timeout: o.RequestTimeout,
		inspect: o.warnOfOtherVersion,
	}
	if dirs := o.serversElsewhere(); len(dirs) > 0 && o.chosenDataDir() == "" {
		c.Hint = "a server is running in another directory; add " + DataDirChoice(dirs)
	}
	if o.Service() != nil {
		c.Hint, c.beforeWrite = "is the installed service running? See `systemctl status signalbox`", o.announceService
	}
	if f := store.NewFindings(filepath.Join(cfg.DataDir, datadir.DatabaseFile)).Get(store.Damaged); f != nil {
		c.Hint = "the server may have stopped by itself. " + OneLine(doctor.Damaged(*f).String())
	}
	return c, nil
}

// RemoteClient is for commands that find a server's URL themselves. Errors call the URL by its origin.
func (o *Options) RemoteClient(origin, server string) (*Client, error) {
	base, err := ParseServer(server)
	if err != nil {
		return nil, Usagef("%s: %w", origin, err)
	}
	token, err := o.FindAPIKey()
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		TLSHandshakeTimeout: 10 * time.Second,
		ForceAttemptHTTP2:   true,
	}
	if transport.TLSClientConfig, err = o.TLSConfig(); err != nil {
		return nil, err
	}
	if token != "" && base.Scheme == "http" && !loopback.Is(base.Hostname()) {
		o.Out.Say("warning: sending the API key to %s without TLS", base.Host)
	}
	return &Client{
		HTTP:    &http.Client{Transport: transport, CheckRedirect: RefuseRedirect},
		Base:    strings.TrimRight(base.String(), "/"),
		Target:  base.Scheme + "://" + base.Host,
		Hint:    "check the address, and that `signalbox serve` listens there",
		Token:   token,
		Timeout: o.RequestTimeout,
		inspect: o.warnOfOtherVersion,
	}, nil
}

// AuthorityFile is the file of --ca-file or of its variable; "" without either.
func (o *Options) AuthorityFile() string {
	return cmp.Or(o.CAFile, o.Stdio.Getenv("SIGNALBOX_CA_FILE"))
}

// TLSConfig trusts the authorities of AuthorityFile. Without one it is nil, which trusts those of the system.
func (o *Options) TLSConfig() (*tls.Config, error) {
	if o.AuthorityFile() == "" {
		return nil, nil
	}
	pool, err := ReadAuthorities(o.AuthorityFile())
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}, nil
}

// ParseServer checks the base URL of a server. Its errors do not show it: it may hold a password.
func ParseServer(server string) (*url.URL, error) {
	if err := input.Bare(server); err != nil {
		return nil, err
	}
	// Before parsing: of an address without a scheme the parser would tell something else.
	if !strings.HasPrefix(server, "http://") && !strings.HasPrefix(server, "https://") {
		return nil, errors.New("begin with https:// or http://")
	}
	base, err := url.Parse(server)
	switch {
	case err != nil:
		return nil, errors.New("not a URL") // the parser's message would show a password
	case base.Host == "":
		return nil, errors.New("names no host")
	case base.User != nil:
		return nil, errors.New("must not carry a user or password; use --api-key-file")
	case base.RawQuery != "" || base.Fragment != "":
		return nil, errors.New("must not have a query or fragment")
	}
	loopback.Normalize(base)
	return base, nil
}

// RefuseRedirect keeps the key on the host it was meant for. The API never redirects.
func RefuseRedirect(req *http.Request, _ []*http.Request) error {
	return fmt.Errorf("redirected to %s://%s, which the API never does", req.URL.Scheme, req.URL.Host)
}

// ReadAuthorities reads the PEM file of --ca-file.
func ReadAuthorities(path string) (*x509.CertPool, error) {
	pem, err := input.ReadPEM(path)
	if err != nil {
		return nil, Usagef("ca-file: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, Usagef("ca-file: %s holds no PEM certificate", path)
	}
	return pool, nil
}

// FindAPIKey takes the key from the first place that has one: the flags, then the environment.
func (o *Options) FindAPIKey() (string, error) {
	if o.APIKey != "" {
		return CleanAPIKey("--api-key", o.APIKey)
	}
	if o.APIKeyFile != "" {
		return ReadAPIKey("--api-key-file", o.APIKeyFile)
	}
	if key := o.Stdio.Getenv("SIGNALBOX_API_KEY"); key != "" {
		return CleanAPIKey("SIGNALBOX_API_KEY", key)
	}
	if path := o.Stdio.Getenv("SIGNALBOX_API_KEY_FILE"); path != "" {
		return ReadAPIKey("SIGNALBOX_API_KEY_FILE", path)
	}
	return "", nil
}

// ReadAPIKey reads a key from a file. Origin is the flag or variable that named the file.
func ReadAPIKey(origin, path string) (string, error) {
	text, err := ReadTextFile(origin, path, MaxSecretFile)
	if err != nil {
		return "", err
	}
	return CleanAPIKey(origin, text)
}

// CleanAPIKey refuses a key that could not be a header value. The message never shows it.
func CleanAPIKey(origin, key string) (string, error) {
	key = strings.TrimSpace(key)
	if key == "" {
		return "", Usagef("%s: is empty", origin)
	}
	if err := input.Bare(key); err != nil {
		return "", Usagef("%s: %w", origin, err)
	}
	for _, r := range key {
		if r <= ' ' || r > '~' {
			return "", Usagef("%s: contains a space or an unprintable character", origin)
		}
	}
	return key, nil
}

// Get decodes the answer of a GET into out.
func (c *Client) Get(ctx context.Context, path string, query url.Values, out any) error {
	return c.Do(ctx, http.MethodGet, path, query, nil, out)
}

// Post sends body as JSON and decodes the answer into out; both may be nil.
func (c *Client) Post(ctx context.Context, path string, body, out any) error {
	return c.Do(ctx, http.MethodPost, path, nil, body, out)
}

// Do sends one request and never repeats it: only the caller knows whether that is safe. Path is below the API prefix.
func (c *Client) Do(ctx context.Context, method, path string, query url.Values, body, out any) error {
	ctx, cancel := context.WithTimeoutCause(ctx, c.Timeout, ErrAnswerTimeout)
	defer cancel()
	ctx = notingConnection(ctx)
	resp, err := c.Send(ctx, method, path, query, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, MaxAnswer+1))
	if err != nil {
		return c.TransportError(ctx, fmt.Errorf("read answer: %w", err))
	}
	if len(data) > MaxAnswer {
		return fmt.Errorf("%s %s: response is larger than %d bytes", method, path, MaxAnswer)
	}
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		return c.Refusal(resp, data)
	}
	if out == nil || resp.StatusCode == http.StatusNoContent {
		return nil
	}
	if err := json.Unmarshal(data, out); err != nil {
		return fmt.Errorf("%s %s: unexpected response; is %s a Signalbox server? %w", method, path, c.Target, err)
	}
	return nil
}

type connectedKey struct{}

// notingConnection lets TransportError distinguish a slow server from one that was never reached.
func notingConnection(ctx context.Context) context.Context {
	connected := new(atomic.Bool)
	ctx = context.WithValue(ctx, connectedKey{}, connected)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
}

// ErrAnswerTimeout is the cause of a request that ran out of time.
var ErrAnswerTimeout = errors.New("no response within the request timeout")

// Send returns the response with its body open, whatever its status.
func (c *Client) Send(ctx context.Context, method, path string, query url.Values, body any) (*http.Response, error) {
	if c.err != nil {
		return nil, c.err
	}
	target := c.Base + APIPrefix + path
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	var reader io.Reader
	if body != nil {
		text, err := transport.EncodeJSON(body)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		reader = bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(ctx, method, target, reader)
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	req.Header.Set("Accept", "application/json, application/x-ndjson")
	req.Header.Set("User-Agent", "signalbox-cli")
	if c.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.Token)
	}
	if c.beforeWrite != nil && method != http.MethodGet {
		c.beforeWrite()
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return nil, c.TransportError(ctx, err)
	}
	if c.inspect != nil {
		c.inspect(resp)
	}
	return resp, nil
}

// warnOfOtherVersion is all that the command line does about a server of another version.
func (o *Options) warnOfOtherVersion(resp *http.Response) {
	ours, theirs := o.Assets.Version, resp.Header.Get(transport.HeaderVersion)
	switch {
	case ours == "" || theirs == ours:
	case theirs != "":
		o.warnOnce("the server is version " + theirs + " and this program is " + ours + "; use the same version, or commands may fail")
	case resp.StatusCode < 300 || resp.StatusCode == http.StatusNotFound: // other errors may be a proxy's
		o.warnOnce("the server does not report its version, so it may be older than this program (" + ours + "), and commands may fail")
	}
	if fields := resp.Header.Get(shape.IgnoredFieldsHeader); fields != "" {
		o.warnOnce("the server ignored " + fields + "; it may be older than this program")
	}
}

// warnOnce is for warnings that paging and polling would repeat.
func (o *Options) warnOnce(text string) {
	if _, warned := o.warned.LoadOrStore(text, true); !warned {
		o.Out.Say("warning: %s", OneLine(text))
	}
}

// Next steps after trouble with TLS.
const (
	hintHTTPS     = "the server may speak https there: write https:// instead of http://"
	hintAuthority = "give the CA that signed the certificate with --ca-file; `signalbox tls ca` on the server prints the built-in CA"
)

// Refusal is the error of an answer that is none of success, with the next step that only the asking side knows.
func (c *Client) Refusal(resp *http.Response, body []byte) error {
	api := DecodeError(resp, body)
	switch {
	case api.Status == http.StatusUnauthorized && c.Token == "":
		api.Fault.Msg = "no API key given"
		api.Hint = "give an API key with --api-key-file or SIGNALBOX_API_KEY_FILE"
	case api.Status == http.StatusUnauthorized:
		api.Hint = "the server does not know this key: wrong, revoked or expired"
	case api.Status == http.StatusRequestEntityTooLarge && api.bare:
		api.Hint = "this limit is set by a proxy in front of the server; in nginx it is client_max_body_size"
	case api.Status == http.StatusBadRequest && api.bare && strings.HasPrefix(c.Target, "http://"):
		api.Hint = hintHTTPS // what Go's TLS listeners answer to a plain request is no document of the API
	}
	return api
}

// TransportError tells a caller that gave up from a server that is not there.
func (c *Client) TransportError(ctx context.Context, err error) error {
	// The target is named by the message already; what is left of the chain is the reason.
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		err = op.Err
		if call, ok := errors.AsType[*os.SyscallError](err); ok {
			err = call.Err
		}
	}
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, ErrAnswerTimeout):
		err = cause
	case ctx.Err() != nil:
		return ctx.Err()
	}
	hint := c.Hint
	var authority x509.UnknownAuthorityError
	connected, _ := ctx.Value(connectedKey{}).(*atomic.Bool)
	switch {
	case errors.Is(err, ErrAnswerTimeout) && connected != nil && connected.Load():
		return &UnreachableError{Target: c.Target, Err: err, connected: true,
			Hint: "the server may still be working; raise --request-timeout, or narrow a search with --since"}
	case errors.As(err, &authority):
		hint = hintAuthority
	case errors.Is(err, http.ErrSchemeMismatch):
		hint = "the server speaks plain http there: write http:// instead of https://"
	case strings.HasPrefix(c.Target, "http://") && errors.Is(err, io.EOF):
		hint = hintHTTPS // what a TLS port does with a plain request
	}
	return &UnreachableError{Target: c.Target, Hint: hint, Err: err}
}
