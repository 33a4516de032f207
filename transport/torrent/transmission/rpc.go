// Package transmission drives Transmission 3.00 and later through the RPC protocol that all of them speak.
package transmission

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/torrent/torrenthttp"
)

// Options say where the client is and how to get in.
type Options struct {
	// URL is that of the RPC interface, of the web page, or what both begin with.
	URL      string
	Username string
	Password secret.Text
}

// Driver implements client.Driver.
type Driver struct {
	o    Options
	peer *torrenthttp.Peer

	version4 atomic.Bool // or later, by the latest About
	mirror   mirror

	greeting sync.Mutex // held until the password is known to be right, so that a wrong one is sent once
	mu       sync.Mutex
	session  string
	refused  error // for good: Transmission locks everybody out after many wrong passwords
}

var _ client.Driver = (*Driver)(nil)

// New makes a driver. It makes no call.
func New(o Options) (*Driver, error) {
	peer, err := torrenthttp.New("Transmission", o.URL)
	if err != nil {
		return nil, err
	}
	if !strings.HasSuffix(peer.URL, "/rpc") {
		peer.URL = strings.TrimSuffix(strings.TrimSuffix(peer.URL, "/web"), "/transmission") + "/transmission/rpc"
	}
	return &Driver{o: o, peer: peer}, nil
}

// Close ends the idle connections.
func (d *Driver) Close() { d.peer.Close() }

const sessionHeader = "X-Transmission-Session-Id"

type arguments = map[string]any

// declined is the error of a call that Transmission has understood and not carried out.
type declined struct{ error }

func (d declined) Unwrap() error { return d.error }

// call makes a call, and once more if the session has changed. into may be nil.
func (d *Driver) call(ctx context.Context, method string, args arguments, limit int64, into any) error {
	body, err := json.Marshal(arguments{"method": method, "arguments": args})
	if err != nil {
		return err
	}
	d.greeting.Lock()
	if session, _ := d.state(); session == "" {
		defer d.greeting.Unlock()
	} else {
		d.greeting.Unlock()
	}
	status, err := d.send(ctx, method, body, limit, into)
	if status == http.StatusConflict {
		_, err = d.send(ctx, method, body, limit, into)
	}
	return err
}

func (d *Driver) state() (session string, refused error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.session, d.refused
}

func (d *Driver) send(ctx context.Context, method string, body []byte, limit int64, into any) (status int, err error) {
	session, refused := d.state()
	if refused != nil {
		return 0, refused
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, d.peer.URL, bytes.NewReader(body))
	if err != nil {
		return 0, d.peer.Stranger()
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(sessionHeader, session)
	if d.o.Username != "" || !d.o.Password.IsZero() {
		req.SetBasicAuth(d.o.Username, d.o.Password.Reveal())
	}
	err = d.peer.Do(req, limit, func(resp *http.Response) error {
		if status = resp.StatusCode; status != http.StatusOK {
			return d.turnedAway(method, resp)
		}
		var answer struct {
			Result    string
			Arguments json.RawMessage
		}
		switch err := json.NewDecoder(resp.Body).Decode(&answer); {
		case err != nil:
			return err
		case answer.Result == "":
			return d.peer.Stranger()
		case answer.Result != "success":
			why := archive.Clip(answer.Result, 200)
			if strings.Contains(why, "://") { // it may be a tracker's address
				why = "see its log"
			}
			return declined{backend.Fail("UNSAFE_STATE", "Transmission declines %s: %s", method, why)}
		case into == nil || answer.Arguments == nil:
			return nil
		case !d.version4.Load():
			answer.Arguments = mendEmoji(answer.Arguments)
		}
		return json.Unmarshal(answer.Arguments, into)
	})
	return status, err
}

func (d *Driver) turnedAway(method string, resp *http.Response) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch resp.StatusCode {
	case http.StatusConflict:
		d.session = resp.Header.Get(sessionHeader)
	case http.StatusUnauthorized:
		if d.o.Username == "" && d.o.Password.IsZero() {
			d.refused = client.Unavailable(client.TopicPassword, "Transmission asks for a user name and a password, and none is configured")
		} else {
			d.refused = client.Unavailable(client.TopicPassword, "Transmission refuses the user name or the password; it is not tried "+
				"again: correct it and restart the daemon")
		}
		return d.refused
	case http.StatusForbidden:
		return client.Unavailable(client.TopicReach, "Transmission refuses this machine: put its address into rpc-whitelist, or restart "+
			"Transmission if it has had too many wrong passwords")
	case http.StatusMisdirectedRequest:
		return client.Unavailable(client.TopicReach, "Transmission rejects that host name: put it into rpc-host-whitelist, or use its address")
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		return d.peer.Stranger()
	}
	return d.peer.Unexpected(method, resp.StatusCode)
}

// act calls a method for one torrent. Without ids it would be for all.
func (d *Driver) act(ctx context.Context, method, handle string, args arguments) error {
	if err := torrenthttp.CheckHandles(handle); err != nil {
		return err
	}
	args["ids"] = []string{handle}
	return d.call(ctx, method, args, torrenthttp.Small, nil)
}
