// Package matrix is the chat adapter for Matrix: one ordinary account, without end-to-end encryption.
//
// It calls the client-server API directly. A library would replace only this file: catching up, sending once and converting
// text would remain.
package matrix

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/appliance/room/bridge/chat"
	"signalbox/transport/neterr"
)

const (
	api             = "/client/v3"
	requestTimeout  = 90 * time.Second
	transferTimeout = 10 * time.Minute
	maxResponse     = 64 << 20
)

// Options name an account.
type Options struct {
	URL, Token string
	Client     *http.Client // nil: the default client
}

// Service implements chat.Service.
type Service struct {
	url, token string
	client     http.Client // follows no redirect, which could carry a password to another host
	downloads  *http.Client
	self       atomic.Pointer[string]
	lastUpload atomic.Pointer[uploaded]
}

var _ chat.Service = (*Service)(nil)

var (
	tokenSyntax = regexp.MustCompile(`^[!-~]+$`)
	codeSyntax  = regexp.MustCompile(`^M_[A-Z_]{1,40}$`)

	errNotMatrix = errors.New("the homeserver's response is not one of Matrix; check its URL")
)

// New checks the options, and contacts nobody.
func New(o Options) (*Service, error) {
	if !tokenSyntax.MatchString(o.Token) {
		return nil, errors.New("token: must be an access token, without spaces")
	}
	return newService(o)
}

func newService(o Options) (*Service, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" || u.User != nil || strings.ContainsAny(o.URL, "?#") {
		return nil, errors.New("url: must be the homeserver's address, such as https://matrix.example.com")
	}
	client := cmp.Or(o.Client, http.DefaultClient)
	s := &Service{url: strings.TrimRight(o.URL, "/") + "/_matrix", token: o.Token, client: *client, downloads: client}
	s.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return s, nil
}

// Login exchanges a password for the access token of a new device.
func Login(ctx context.Context, client *http.Client, url, user, password string) (token string, err error) {
	s, err := newService(Options{URL: url, Client: client})
	if err != nil {
		return "", err
	}
	var session struct {
		Token string `json:"access_token"`
	}
	err = s.call(ctx, "POST", api+"/login", object{"type": "m.login.password", "password": password,
		"identifier": object{"type": "m.id.user", "user": user}, "initial_device_display_name": "Signalbox"}, &session)
	switch {
	case refused(err, http.StatusForbidden):
		return "", errors.New("the homeserver refused the user name or password")
	case refused(err, http.StatusBadRequest):
		return "", fmt.Errorf("%w; if it does not accept passwords, use an access token", err)
	case err == nil && session.Token == "":
		return "", errNotMatrix
	}
	return session.Token, err
}

// Identify implements chat.Service.
func (s *Service) Identify(ctx context.Context) (chat.User, error) {
	var who struct {
		ID string `json:"user_id"`
	}
	if err := s.get(ctx, api+"/account/whoami", &who); err != nil {
		return chat.User{}, err
	}
	if who.ID == "" {
		return chat.User{}, errNotMatrix
	}
	s.self.Store(&who.ID)
	return chat.User{ID: who.ID, Name: localpart(who.ID)}, nil
}

func (s *Service) userID(ctx context.Context) (string, error) {
	known := s.self.Load()
	if known != nil {
		return *known, nil
	}
	user, err := s.Identify(ctx)
	return user.ID, err
}

func localpart(userID string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(userID, "@"), ":")
	return name
}

type object = map[string]any

// encode is for values that always have a JSON form. Like the homeserver when it measures an event, it leaves HTML unescaped.
func encode(v any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v)
	return bytes.TrimSpace(out.Bytes())
}

func roomPath(roomID string, parts ...string) string {
	path := "/rooms/" + url.PathEscape(roomID)
	for _, part := range parts {
		path += "/" + url.PathEscape(part)
	}
	return path
}

func (s *Service) get(ctx context.Context, path string, out any) error {
	return s.call(ctx, "GET", path, nil, out)
}

func (s *Service) call(ctx context.Context, method, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var body io.Reader
	if in != nil {
		body = bytes.NewReader(encode(in))
	}
	req, err := http.NewRequestWithContext(ctx, method, s.url+path, body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	return s.exchange(req, out)
}

func (s *Service) exchange(req *http.Request, out any) error {
	body, err := s.open(&s.client, req)
	if err != nil {
		return err
	}
	defer body.Close()
	raw, err := io.ReadAll(io.LimitReader(body, maxResponse))
	if err != nil {
		return networkError(err)
	}
	if err := json.Unmarshal(raw, out); err != nil {
		return errNotMatrix
	}
	return nil
}

func (s *Service) open(client *http.Client, req *http.Request) (io.ReadCloser, error) {
	if s.token != "" {
		req.Header.Set("Authorization", "Bearer "+s.token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, networkError(err)
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		return nil, responseError(resp)
	}
	return resp.Body, nil
}

func networkError(err error) error {
	if errors.Is(err, context.Canceled) {
		return context.Canceled
	}
	return errors.New("the homeserver " + neterr.Describe(err))
}

// apiError leaves out the response's text, which could quote the token.
type apiError struct {
	status int
	code   string
}

func responseError(resp *http.Response) error {
	var body struct {
		Code       string `json:"errcode"`
		RetryAfter int32  `json:"retry_after_ms"`
	}
	_ = json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&body) // a proxy responds with HTML
	if resp.StatusCode != http.StatusTooManyRequests {
		return &apiError{resp.StatusCode, codeSyntax.FindString(body.Code)}
	}
	seconds, _ := strconv.ParseInt(resp.Header.Get("Retry-After"), 10, 32)
	wait := max(time.Duration(seconds)*time.Second, time.Duration(body.RetryAfter)*time.Millisecond, time.Second)
	return &chat.RateLimitError{RetryAfter: min(wait, time.Hour)}
}

func (e *apiError) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("the homeserver responded with %d %s", e.status, e.code))
	switch {
	case e.status == http.StatusUnauthorized:
		return text + ": the access token is wrong, expired or signed out"
	case e.status == http.StatusRequestEntityTooLarge:
		return text + ": it is too large"
	case e.status < 500 && e.code == "":
		return text + "; check its URL"
	}
	return text
}

// refused reports whether the homeserver understood the request and responded with that status. A proxy's 404 during a
// restart says nothing about a room or a message, but its size limit lasts.
func refused(err error, status int) bool {
	e, ok := errors.AsType[*apiError](err)
	return ok && e.status == status && e.code != "M_UNRECOGNIZED" && (e.code != "" || status == http.StatusRequestEntityTooLarge)
}

func rejected(err error) error { return fmt.Errorf("%w: %w", chat.ErrRejected, err) }
