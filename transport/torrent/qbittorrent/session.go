// Package qbittorrent drives qBittorrent 4.4 and later through its Web API v2.
package qbittorrent

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/torrent/torrenthttp"
)

// Options say where the client is and how to get in. Without credentials it must let this machine in by its address.
type Options struct {
	URL      string
	Username string
	Password secret.Text
	// APIKey is used instead of the password. qBittorrent has such keys from 5.2 on.
	APIKey secret.Text
}

// Driver implements client.Driver.
type Driver struct {
	o    Options
	peer *torrenthttp.Peer
	// pauses: stop and start are called pause and resume, as before 5.0.
	pauses atomic.Bool
	mirror mirror

	signing  sync.Mutex // held while signing in, so that a wrong password is sent once
	sessions int        // begun so far
	refused  error      // for good: five wrong passwords ban the address for an hour, its owner's browser too

	mu      sync.Mutex
	cookies map[string]string // whatever their names are: they change with version and port
}

var _ client.Driver = (*Driver)(nil)

// New makes a driver. It makes no call.
func New(o Options) (*Driver, error) {
	peer, err := torrenthttp.New("qBittorrent", o.URL)
	if err != nil {
		return nil, err
	}
	return &Driver{o: o, peer: peer, cookies: map[string]string{}}, nil
}

// Close ends the idle connections.
func (d *Driver) Close() { d.peer.Close() }

// request is one call of the interface.
type request struct {
	method, route string
	form          url.Values
	// body and its contentType take the place of form.
	body        []byte
	contentType string
	limit       int64 // 0: torrenthttp.Small
}

const maxCookies = 8

func (d *Driver) send(ctx context.Context, r request, read func(*http.Response) error) error {
	address := d.peer.URL + "/api/v2/" + r.route
	if r.method == http.MethodGet && len(r.form) > 0 {
		address += "?" + r.form.Encode()
	} else if r.method == http.MethodPost && r.body == nil {
		r.body, r.contentType = []byte(r.form.Encode()), "application/x-www-form-urlencoded"
	}
	req, err := http.NewRequestWithContext(ctx, r.method, address, bytes.NewReader(r.body))
	if err != nil {
		return d.peer.Stranger()
	}
	if r.contentType != "" {
		req.Header.Set("Content-Type", r.contentType)
	}
	if !d.o.APIKey.IsZero() {
		req.Header.Set("Authorization", "Bearer "+d.o.APIKey.Reveal())
	}
	d.mu.Lock()
	cookies := maps.Clone(d.cookies)
	d.mu.Unlock()
	for name, value := range cookies {
		req.AddCookie(&http.Cookie{Name: name, Value: value})
	}
	return d.peer.Do(req, max(r.limit, torrenthttp.Small), func(resp *http.Response) error {
		d.mu.Lock()
		for _, c := range resp.Cookies() {
			if _, known := d.cookies[c.Name]; known || len(d.cookies) < maxCookies {
				d.cookies[c.Name] = c.Value
			}
		}
		d.mu.Unlock()
		return read(resp)
	})
}

// session signs in unless a session was begun after the one that is over; 0 is the one before the first.
func (d *Driver) session(ctx context.Context, over int) (int, error) {
	d.signing.Lock()
	defer d.signing.Unlock()
	if d.refused != nil || d.sessions > over {
		return d.sessions, d.refused
	}
	d.mu.Lock()
	clear(d.cookies) // beside a good cookie any password is right
	d.mu.Unlock()
	var err error
	switch {
	case !d.o.APIKey.IsZero():
		err = d.tryKey(ctx)
	case d.o.Username != "" || !d.o.Password.IsZero():
		err = d.login(ctx)
	}
	if err == nil {
		d.sessions++
	}
	return d.sessions, err
}

func (d *Driver) refuse(what string) error {
	d.refused = client.Unavailable(client.TopicPassword, "qBittorrent refuses %s; it is not tried again, because qBittorrent would ban "+
		"this address: correct it and restart the daemon", what)
	return d.refused
}

func (d *Driver) login(ctx context.Context) error {
	r := request{method: http.MethodPost, route: "auth/login", form: url.Values{"username": {d.o.Username}, "password": {d.o.Password.Reveal()}}}
	return d.send(ctx, r, func(resp *http.Response) error {
		body, err := io.ReadAll(resp.Body)
		switch text := strings.TrimSpace(string(body)); {
		case resp.StatusCode == http.StatusUnauthorized:
			return d.refuse("the user name or the password, or the host and port of its address (\"Enable Host header validation\")")
		case err != nil:
			return err
		case resp.StatusCode == http.StatusOK && text == "Fails.":
			return d.refuse("the user name or the password")
		case resp.StatusCode == http.StatusNoContent, resp.StatusCode == http.StatusOK && text == "Ok.":
			return nil
		case resp.StatusCode == http.StatusForbidden:
			return client.Unavailable(client.TopicPassword, "qBittorrent has banned this address for wrong passwords; wait an hour, or restart qBittorrent")
		case resp.StatusCode == http.StatusOK, resp.StatusCode == http.StatusNotFound:
			return d.peer.Stranger()
		}
		return d.peer.Unexpected(r.route, resp.StatusCode)
	})
}

func (d *Driver) tryKey(ctx context.Context) error {
	return d.send(ctx, request{method: http.MethodGet, route: "app/webapiVersion"}, func(resp *http.Response) error {
		if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
			return d.refuse("the API key (it has such keys from 5.2 on, and a new one voids the one before)")
		}
		return nil
	})
}

// call makes a request in a session. One that is turned away was not carried out, so it is repeated once in a new session. read
// gets the answers of 2xx; the other statuses are returned beside their error.
func (d *Driver) call(ctx context.Context, r request, read func(*http.Response) error) (status int, err error) {
	session := 0
	for range 2 {
		if session, err = d.session(ctx, session); err != nil {
			return 0, err
		}
		err = d.send(ctx, r, func(resp *http.Response) error {
			switch status = resp.StatusCode; {
			case status == http.StatusNotFound && r.form.Has("hash"):
				return backend.Fail("NOT_FOUND", "qBittorrent does not have the torrent %s", r.form.Get("hash"))
			case status/100 != 2:
				return d.peer.Unexpected(r.route, status)
			case read == nil:
				return nil
			}
			return read(resp)
		})
		if status != http.StatusForbidden {
			return status, err
		}
	}
	if d.o.Username == "" && d.o.Password.IsZero() && d.o.APIKey.IsZero() {
		err = client.Unavailable(client.TopicPassword, "qBittorrent asks for a user name and a password, and none is configured")
	}
	return status, err
}

func (d *Driver) post(ctx context.Context, route string, form url.Values) (int, error) {
	return d.call(ctx, request{method: http.MethodPost, route: route, form: form}, nil)
}

func (d *Driver) getJSON(ctx context.Context, route string, form url.Values, limit int64, into any) error {
	_, err := d.call(ctx, request{method: http.MethodGet, route: route, form: form, limit: limit}, func(resp *http.Response) error {
		return json.NewDecoder(resp.Body).Decode(into)
	})
	return err
}

func (d *Driver) getBytes(ctx context.Context, route string, form url.Values, limit int64) (body []byte, status int, err error) {
	status, err = d.call(ctx, request{method: http.MethodGet, route: route, form: form, limit: limit}, func(resp *http.Response) (err error) {
		body, err = io.ReadAll(resp.Body)
		return err
	})
	return body, status, err
}
