// Package clienttest gives tests a torrent client: the real program in a scratch profile, or a mock of one of its versions.
// Neither has a way to find a peer.
package clienttest

import (
	"bytes"
	"encoding/json"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/torrent/qbittorrent"
	"signalbox/transport/torrent/transmission"
)

// The kinds of clients.
const (
	QBittorrent  = "qbittorrent"
	Transmission = "transmission"
)

// Options say how a client is set up.
type Options struct {
	// Downloads is its default folder on this machine; "": a new directory.
	Downloads string
	// Incomplete turns its incomplete folder on, and the suffix of incomplete files.
	Incomplete string
	// AutoManage has qBittorrent manage new torrents automatically.
	AutoManage bool
	// Container makes a mock see Local as Client, and nothing else.
	Container client.Mapping
	// Suite is the Debian suite that the real program is taken from.
	Suite string
	// Prefix is a command that the real program is run under, such as "ip netns exec X".
	Prefix []string
	// Forward is for a real program in another network namespace: it is to pass the listener's connections on to the same
	// address over there.
	Forward func(net.Listener)
}

// Program is a client that runs until the test ends.
type Program struct {
	Kind, Version           string
	URL, Username, Password string
	// Downloads is its default folder and TorrentsDir its folder of torrent files, on this machine.
	Downloads, TorrentsDir string
	Driver                 client.Driver
	// PID is that of the real program.
	PID int
	// Mock is nil for the real program.
	Mock *Mocked

	output  string // the file with the real program's stdout and stderr
	restart func(t testing.TB, meanwhile func())
}

const (
	username = "archivist"
	password = "correct-horse-7"
)

var must = testkit.NoError

// NewDriver makes another driver, which signs in with that password.
func (p *Program) NewDriver(t testing.TB, password string) client.Driver {
	t.Helper()
	if p.Kind == QBittorrent {
		d, err := qbittorrent.New(qbittorrent.Options{URL: p.URL, Username: p.Username, Password: secret.NewText(password)})
		must(t, err)
		t.Cleanup(d.Close)
		return d
	}
	d, err := transmission.New(transmission.Options{URL: p.URL, Username: p.Username, Password: secret.NewText(password)})
	must(t, err)
	t.Cleanup(d.Close)
	return d
}

// Clock is the one to give to a backend. A mock moves on when it is asked and not by time, so its clock makes waiting short.
func (p *Program) Clock() clock.Clock {
	if p.Mock != nil {
		return hasty{clock.System()}
	}
	return clock.System()
}

type hasty struct{ clock.Clock }

// Now is ahead, so that the times of files that were just written can be trusted.
func (h hasty) Now() time.Time                       { return h.Clock.Now().Add(time.Minute) }
func (h hasty) NewTimer(d time.Duration) clock.Timer { return h.Clock.NewTimer(d / 10_000) }

// Untracked makes a torrent file without a tracker.
func Untracked(o torrenttest.Options, entries []torrenttest.Entry) []byte {
	o.Untracked = true
	return torrenttest.Make(o, entries)
}

// Torrent says how a person has added a torrent.
type Torrent struct {
	// Dir is the client's path; "": its default folder.
	Dir     string
	Stopped bool
	// Unwanted are indices of the torrent.
	Unwanted []int
	Settings client.Settings
}

// Seed adds a torrent whose content is in place, and waits until the client has checked it and, unless it is stopped, seeds it.
func (p *Program) Seed(t testing.TB, metainfo []byte, how Torrent) client.Torrent {
	t.Helper()
	ctx := t.Context()
	m, err := torrent.Parse(metainfo)
	must(t, err)
	about, err := p.Driver.About(ctx)
	must(t, err)
	a := client.Add{Metainfo: metainfo, Dir: how.Dir, Settings: how.Settings, Reading: client.Checked}
	if a.Dir == "" {
		a.Dir = about.DownloadDir
	}
	k := 0
	for i, f := range m.Files {
		if slices.Contains(how.Unwanted, i) {
			a.Unwanted = append(a.Unwanted, k)
		}
		if f.Kind != torrent.Padding || about.NeedsPadding {
			k++
		}
	}
	hash := m.V1Hex()
	if !m.HasV1 {
		hash = m.V2Hex()
	}
	must(t, p.Driver.Add(ctx, a))
	got := p.Await(t, hash, func(t client.Torrent) bool { return t.Activity != client.Checking })
	must(t, p.Driver.Arrange(ctx, got.Handle, a, client.Changes{Unwanted: a.Unwanted}))
	if !got.Complete {
		must(t, p.Driver.Recheck(ctx, got.Handle))
	}
	got = p.Await(t, hash, func(t client.Torrent) bool { return t.Complete && t.Activity == client.Stopped })
	if how.Stopped {
		return got
	}
	must(t, p.Driver.Start(ctx, got.Handle))
	return p.Await(t, hash, func(t client.Torrent) bool { return t.Activity == client.Running })
}

// SeedMany has the client seed v1 torrents whose files are in Downloads, unchecked: Seed takes seconds for each.
func (p *Program) SeedMany(t testing.TB, metainfos [][]byte) {
	t.Helper()
	waiting := map[string]bool{}
	for _, metainfo := range metainfos {
		m, err := torrent.Parse(metainfo)
		must(t, err)
		must(t, p.Driver.Add(t.Context(), client.Add{Metainfo: metainfo, Dir: p.Downloads, Reading: client.Trusted}))
		waiting[m.V1Hex()] = true
	}
	for deadline := time.Now().Add(20 * time.Minute); len(waiting) > 0; <-p.Clock().NewTimer(time.Second).C() {
		if time.Now().After(deadline) {
			t.Fatalf("%s does not seed %d of %d torrents", p.Kind, len(waiting), len(metainfos))
		}
		list, err := p.Driver.List(t.Context())
		must(t, err)
		for _, got := range list {
			if got.Complete && got.Activity == client.Running {
				delete(waiting, got.V1)
			} else if got.Complete && waiting[got.V1] {
				must(t, p.Driver.Start(t.Context(), got.Handle))
			}
		}
	}
}

// Torrent is what the client says about the torrent of either infohash.
func (p *Program) Torrent(t testing.TB, infohash string) (client.Torrent, bool) {
	t.Helper()
	list, err := p.Driver.List(t.Context())
	must(t, err)
	i := slices.IndexFunc(list, func(t client.Torrent) bool { return t.V1 == infohash || t.V2 == infohash })
	if i < 0 {
		return client.Torrent{}, false
	}
	return list[i], true
}

// Await waits until the client has the torrent and says what is wanted about it.
func (p *Program) Await(t testing.TB, infohash string, want func(client.Torrent) bool) (got client.Torrent) {
	t.Helper()
	if !p.eventually(func() (found bool) {
		got, found = p.Torrent(t, infohash)
		return found && want(got)
	}) {
		t.Fatalf("%s %s goes on saying %+v", p.Kind, p.Version, got)
	}
	return got
}

// Eventually waits for something that the client does in its own time.
func (p *Program) Eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	if !p.eventually(done) {
		t.Fatalf("%s %s: timed out waiting for %s", p.Kind, p.Version, what)
	}
}

func (p *Program) eventually(done func() bool) bool {
	for deadline := time.Now().Add(time.Minute); !done(); <-p.Clock().NewTimer(50 * time.Millisecond).C() {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// Files is the client's list of a torrent's files.
func (p *Program) Files(t testing.TB, infohash string) []client.File {
	t.Helper()
	got, _ := p.Torrent(t, infohash)
	files, err := p.Driver.Files(t.Context(), got.Handle)
	must(t, err)
	return files
}

// Prefer changes qBittorrent's preferences.
func (p *Program) Prefer(t testing.TB, preferences map[string]any) {
	t.Helper()
	text, err := json.Marshal(preferences)
	must(t, err)
	p.Do(t, "app/setPreferences", map[string]any{"json": string(text)})
}

// Do does what a person may do and a driver cannot. call is a route of qBittorrent below api/v2, whose field "torrents" may be
// the bytes of a torrent file, or a method of Transmission.
func (p *Program) Do(t testing.TB, call string, fields map[string]any) {
	t.Helper()
	jar, _ := cookiejar.New(nil)
	c := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	send := func(address, contentType, session string, body []byte) (*http.Response, []byte) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, p.URL+address, bytes.NewReader(body))
		must(t, err)
		req.Header.Set("Content-Type", contentType)
		if p.Kind == Transmission {
			req.SetBasicAuth(p.Username, p.Password)
			req.Header.Set(sessionHeader, session)
		}
		resp, err := c.Do(req)
		must(t, err)
		defer resp.Body.Close()
		answer, err := io.ReadAll(resp.Body)
		must(t, err)
		return resp, answer
	}
	if p.Kind == Transmission {
		body, err := json.Marshal(map[string]any{"method": call, "arguments": fields})
		must(t, err)
		resp, _ := send("/transmission/rpc", "application/json", "", body)
		if _, answer := send("/transmission/rpc", "application/json", resp.Header.Get(sessionHeader), body); !bytes.Contains(answer, []byte(`"success"`)) {
			t.Fatalf("%s: %s", call, answer)
		}
		return
	}
	send("/api/v2/auth/login", "application/x-www-form-urlencoded", "", []byte(url.Values{"username": {p.Username}, "password": {p.Password}}.Encode()))
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range fields {
		if raw, ok := value.([]byte); ok {
			part, _ := form.CreateFormFile(name, "x.torrent")
			_, _ = part.Write(raw)
		} else {
			must(t, form.WriteField(name, value.(string)))
		}
	}
	must(t, form.Close())
	if resp, answer := send("/api/v2/"+call, form.FormDataContentType(), "", body.Bytes()); resp.StatusCode/100 != 2 {
		t.Fatalf("%s: %s %s", call, resp.Status, answer)
	}
}
