package contract

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
)

const (
	unknownID = "11111111-1111-4111-8111-111111111111"
	zeroID    = "00000000-0000-0000-0000-000000000000"
)

// route is a valid request and the inputs that its handler reads. A {name} in it is a value of the world; {n} is a new name.
type route struct {
	request string // method, path below /api/v1, and query
	variant string // tells apart rows with the same request
	body    string // empty if the route reads none
	fields  string // those that body lacks, separated by spaces; "a.0.b" is b in the first element of a
	query   string // parameters, separated by spaces

	also      []string // further bodies, or queries beginning with "?", for rules that involve several inputs
	unordered string   // fields whose errors come in no fixed order
	async     bool     // a success is 200 or 202, depending on whether the work has finished
	refused   int      // the status of the valid request, if the state of the world does not let it succeed

	// reset undoes a success that would change the outcome of later requests.
	reset func(w *world, path string, answer []byte)
}

// area is a group of routes and what they need on the server.
type area struct {
	name   string
	fill   func(*world)
	routes []route
}

var areas = []area{
	{"queues", fillQueues, queueRoutes}, {"rooms", fillRooms, roomRoutes},
	{"archive", fillArchive, archiveRoutes}, {"admin", fillAdmin, adminRoutes},
}

// world is a running server and the ids of what is in it.
type world struct {
	*appliancetest.Server
	t      *testing.T
	admin  *http.Client
	values map[string]string
	clock  *appliancetest.Jump
	serial int
}

func newWorld(t *testing.T, a area, opts ...appliancetest.Option) *world {
	clock := appliancetest.NewJump(0)
	s := appliancetest.Start(t, append(opts, appliancetest.WithClock(clock), appliancetest.WithAuthProxy(), appliancetest.WithConfig(func(c *config.Config) {
		c.Agent.RateLimits, c.Schedules.TriggerInterval = false, 0
	}))...)
	w := &world{Server: s, t: t, clock: clock, values: map[string]string{"slug": appliancetest.Project, "unknown": unknownID}}
	w.admin = &http.Client{Timeout: appliancetest.Wait, Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", s.Config.AdminSocketPath())
		}}}
	t.Cleanup(w.admin.CloseIdleConnections)
	a.fill(w)
	return w
}

var placeholder = regexp.MustCompile(`\{[a-z_]+\}`)

func (w *world) expand(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		if name == "{n}" {
			w.serial++
			return fmt.Sprintf("new%06d", w.serial)
		}
		value, ok := w.values[strings.Trim(name, "{}")]
		if !ok {
			w.t.Fatalf("the world has no %s", name)
		}
		return value
	})
}

// send makes a request as the local administrator. It does not read a stream, which may never end.
func (w *world) send(method, target, body string) (int, []byte) {
	w.t.Helper()
	req, err := http.NewRequest(method, "http://localhost/api/v1"+w.expand(target), strings.NewReader(w.expand(body)))
	if err != nil {
		w.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := w.admin.Do(req)
	if err != nil {
		w.t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK && strings.HasSuffix(req.URL.Path, "/stream") {
		appliancetest.CheckResponse(w.t, resp, nil)
		return resp.StatusCode, nil
	}
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		w.t.Fatal(err)
	}
	appliancetest.CheckResponse(w.t, resp, answer)
	return resp.StatusCode, answer
}

// must is send for a request that has to succeed.
func (w *world) must(method, target, body string) []byte {
	w.t.Helper()
	status, answer := w.send(method, target, body)
	if status/100 != 2 {
		w.t.Fatalf("%s %s: status %d: %s", method, target, status, answer)
	}
	return answer
}

// first returns the first string with the key, at any depth.
func (w *world) first(key string, answer []byte) string {
	w.t.Helper()
	m := regexp.MustCompile(`"` + key + `":"([^"]+)"`).FindSubmatch(answer)
	if m == nil {
		w.t.Fatalf("no %s in %s", key, answer)
	}
	return string(m[1])
}

// create posts the body and remembers the new id under the name.
func (w *world) create(name, path, body string) {
	w.t.Helper()
	w.values[name] = w.first("id", w.must("POST", path, body))
}

func (w *world) await(target, text string) {
	w.t.Helper()
	w.Eventually(target+" has "+text, func() bool { return strings.Contains(string(w.must("GET", target, "")), w.expand(text)) })
}

func deleteCreated(w *world, path string, answer []byte) {
	w.must("DELETE", path+"/"+w.first("id", answer), "")
}

func encode(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err)
	}
	return strings.TrimSpace(b.String())
}

// decode returns nil for what is not JSON.
func decode(text string) (v any) {
	_ = json.Unmarshal([]byte(text), &v)
	return v
}
