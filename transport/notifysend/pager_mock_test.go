package notifysend

import (
	"encoding/json"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"unicode/utf8"
)

// pagerMock keeps the open alerts of PagerDuty's Events API v2, or of the alert API of Opsgenie and Jira Service Management.
// Like those, it keeps the first title of a repeated key, and accepts the end of an alert that it does not know.
type pagerMock struct {
	name string

	mu      sync.Mutex
	open    map[string]string // titles by key
	opened  int
	repeats int
}

func newPagerMock(name string) *pagerMock { return &pagerMock{name: name, open: map[string]string{}} }

var closeRoute = regexp.MustCompile(`^(/jsm/ops/integration)?/v2/alerts/([^/]+)/close$`)

func (p *pagerMock) serve(w http.ResponseWriter, c *call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := mocks[p.name]
	var body map[string]any
	_ = json.Unmarshal([]byte(c.body), &body) // what is no JSON lacks the required members
	has := func(path string, least, most int) bool {
		n := utf8.RuneCountInString(textAt(body, path))
		return n >= least && n <= most
	}
	var action, key string
	var valid bool
	switch closing := closeRoute.FindStringSubmatch(c.URL.Path); {
	case p.name == "pagerduty" && m.routes(c):
		action, key = textAt(body, "event_action"), textAt(body, "dedup_key")
		valid = has("routing_key", 32, 32) && has("dedup_key", 1, 255) && len(c.body) <= 512<<10 &&
			(action == "resolve" || action == "acknowledge" || action == "trigger" && has("payload.summary", 1, 1024) &&
				has("payload.source", 1, 255) && slices.Contains([]string{"critical", "error", "warning", "info"}, textAt(body, "payload.severity")))
	case m.routes(c):
		action, key = "trigger", textAt(body, "alias")
		valid = has("message", 1, 130) && has("alias", 1, 512) && has("description", 0, 15000) && has("entity", 0, 512)
	case p.name != "pagerduty" && closing != nil && c.Method == http.MethodPost:
		action, valid = "resolve", body != nil
		if c.URL.Query().Get("identifierType") == "alias" { // otherwise the path has the service's own id
			key = closing[2]
		}
	default:
		w.WriteHeader(http.StatusNotFound)
		return
	}
	if !valid || !has("source", 0, 100) || !has("user", 0, 100) || !has("note", 0, 25000) {
		says(http.StatusBadRequest, m.refused)(w, c)
		return
	}
	switch _, isOpen := p.open[key]; {
	case action == "resolve":
		delete(p.open, key)
	case action == "trigger" && isOpen:
		p.repeats++
	case action == "trigger":
		p.open[key] = m.message(c)
		p.opened++
	}
	says(m.status, m.taken)(w, c)
}

func (p *pagerMock) state() (titles []string, opened, repeats int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Values(p.open)), p.opened, p.repeats
}
