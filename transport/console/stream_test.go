package console_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/console"
	"signalbox/transport/sim/agentclient"
)

// liveTab is the stream of an open page.
type liveTab struct {
	t     testing.TB
	body  io.ReadCloser
	lines *bufio.Reader
}

var liveData = regexp.MustCompile(` data-(has|pin|build)="([^"]*)"`)

// follow opens a page's stream as its script would.
func (v *visitor) follow(p seen) *liveTab {
	v.t.Helper()
	q := url.Values{"view": {console.Prefix + p.path}}
	for _, m := range liveData.FindAllStringSubmatch(p.html, -1) {
		q.Set(m[1], m[2])
	}
	ctx, cancel := context.WithTimeout(v.t.Context(), 5*time.Minute)
	v.t.Cleanup(cancel)
	r, _ := http.NewRequestWithContext(ctx, "GET", v.s.URL()+console.Prefix+"/live?"+q.Encode(), nil)
	r.Header = v.header.Clone()
	client := *v.client
	client.Timeout = 0
	answer, err := client.Do(r)
	if err != nil || answer.Header.Get("Content-Type") != "text/event-stream" {
		v.t.Fatalf("stream of %s: %v, %v", p.path, answer, err)
	}
	v.t.Cleanup(func() { answer.Body.Close() })
	return &liveTab{v.t, answer.Body, bufio.NewReader(answer.Body)}
}

// until returns the events up to the first that has the text. The end of the stream is "EOF".
func (l *liveTab) until(text string) (events string) {
	l.t.Helper()
	for !strings.Contains(events, text) || !strings.HasSuffix(events, "\n\n") {
		line, err := l.lines.ReadString('\n')
		if events += line; err != nil && err.Error() == text {
			break
		}
		if err != nil || strings.Count(events, "event: ping") > 3 {
			l.t.Fatalf("no %q (%v) in %.3000s", text, err, events)
		}
	}
	return events
}

// uploads gives each upload a later second than the one before.
var uploads atomic.Int64

// uploadEvents has an agent report the same of several tasks, each named "job." and its id.
func uploadEvents(t testing.TB, m *appliancetest.Minted, kind string, ids ...string) {
	t.Helper()
	at := time.Now().Add(time.Duration(uploads.Add(1))*time.Second - time.Hour)
	var events []agentclient.Event
	for _, id := range ids {
		events = append(events, agentclient.Event{ID: uuid.New(), Kind: kind, Engine: "celery", TaskID: id, OccurredAt: at,
			Data: fmt.Sprintf(`{"queue":"outbound","task_name":%q}`, "job."+id)})
	}
	lp, err := agentclient.OpenLP(t.Context(), m.Config)
	if err == nil {
		_, err = lp.Upload(t.Context(), agentclient.Outgoing{Type: agentwire.TypeEventBatch, ID: uuid.NewString(),
			Payload: agentclient.AppendEventBatch(nil, events)})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestALiveListKeepsItsRows(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v, web := signedIn(t, s, "viewer"), s.Mint("web")
	tab := v.follow(v.get("/p/default/tasks").shows())
	if sent := tab.until("event: ping"); strings.Contains(sent, "<") {
		t.Errorf("sent what the browser has: %s", sent)
	}
	uploadEvents(t, web, "task.started", "first", "second")
	tab.until(">job.second<")
	before := v.get("/p/default/tasks")

	uploadEvents(t, web, "task.started", "third", "fourth", "fifth")
	if sent := tab.until("3 newer"); strings.Contains(sent, ">job.") {
		t.Errorf("new tasks sent rows: %s", sent)
	}
	uploadEvents(t, web, "task.succeeded", "second")
	if sent := tab.until(">job.second<"); strings.Contains(sent, ">job.first<") || !strings.Contains(sent, "badge good") {
		t.Errorf("one task's end sent %s", sent)
	}

	s.Restart()
	tab.until("EOF")
	sent := v.follow(before).until("event: ping")
	if !strings.Contains(sent, "3 newer") || !strings.Contains(sent, "badge good") || strings.Contains(sent, ">job.third<") {
		t.Errorf("a page that came back got %s", sent)
	}
}

func TestListsOfTheAPICanBePinned(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	web := s.Mint("web")
	grow := func(tasks int) {
		ids := make([]string, tasks)
		for i := range ids {
			ids[i] = uuid.NewString()
		}
		uploadEvents(t, web, "task.started", ids...)
		s.Issue(web, "cancel-task", map[string]any{"engine": "celery", "task_id": ids[0]})
	}
	read := func(list, pin string) (p shape.PinnedPage[struct{ ID string }]) {
		s.Do("GET", "/projects/default/"+list+"?limit=55&pin="+pin, nil, http.StatusOK, &p)
		return p
	}
	grow(60)
	for _, c := range []struct {
		list         string
		tasks, newer int
	}{{"tasks", 37, 37}, {"tasks", 120, shape.MaxNewer}, {"events", 2, 2}, {"commands", 1, 1}, {"audit", 1, 1}} {
		before := read(c.list, "now")
		grow(c.tasks)
		if after := read(c.list, before.Pin); fmt.Sprint(after.Items) != fmt.Sprint(before.Items) || after.Newer != c.newer ||
			after.MoreNewer != (c.tasks > c.newer) {
			t.Errorf("%s: %d newer, want %d; rows %v, were %v", c.list, after.Newer, c.newer, after.Items, before.Items)
		}
	}
}

func TestAStreamSaysWhyItEnds(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.NewProject("old")
	v := signedIn(t, s, "viewer")
	ends := func(tab *liveTab, event string) {
		t.Helper()
		tab.until("event: " + event)
		if rest := tab.until("EOF"); rest != "" {
			t.Errorf("after %s came %s", event, rest)
		}
	}
	v.get("/live?view=/api/v1/status").is(http.StatusUnprocessableEntity, "must be the address of a page")
	for _, path := range []string{"/nothing", "/audit", "/signed-in", "/live?view=/console/", "/../api/v1/status"} {
		ends(v.follow(seen{path: path}), "ended")
	}
	ends(v.follow(seen{path: "/", html: ` data-build="older"`}), "updated")

	tab := v.follow(v.get("/p/old/tasks"))
	tab.until("event: ping")
	s.Archive("old")
	ends(tab, "ended")

	var tabs []*liveTab
	for range 5 {
		tabs = append(tabs, v.follow(v.get("/p/default/tasks")))
	}
	ends(tabs[0], "moved")
	key := uuid.MustParse(s.Text(`SELECT hex(id) FROM api_keys WHERE name = 'viewer'`))
	s.Do("DELETE", "/api-keys/"+key.String(), nil, http.StatusNoContent, nil)
	for _, tab := range tabs[1:] {
		ends(tab, "signed-out")
	}
	v.header.Set("HX-Request", "true")
	if p := v.get("/signed-in").is(http.StatusUnauthorized); p.header.Get("Console-Signed-Out") == "" {
		t.Error("a script is not told to ask for signing in")
	}
}
