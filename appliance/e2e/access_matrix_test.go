package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"signalbox/appliance/access"
	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
	"signalbox/transport/archiveconn"
)

// onlyOn has an address for each allowlist that is on no other. Requests state it as a proxy would.
var onlyOn = map[string]string{"agent": "192.0.2.1", "api": "192.0.2.2", "dashboard": "192.0.2.3"}

const scraperToken = "the-token-of-the-metrics-scraper-0123456789"

func everyDoor(c *config.Config) {
	list := func(name string) config.Prefixes { return networks("127.0.0.1/32", onlyOn[name]+"/32") }
	c.Server.AgentIPAllowlist, c.Server.APIIPAllowlist, c.Server.DashboardIPAllowlist = list("agent"), list("api"), list("dashboard")
	c.Server.TrustedProxies = networks("127.0.0.1/32")
	c.Metrics.Public, c.Metrics.AuthToken = true, config.NewSecret(scraperToken)
	c.Agent.RateLimits = false
}

// everyCaller makes the callers, and returns what each has in the words of routes.txt. "here" is the project of the paths.
func (r *accessRig) everyCaller() map[string]string {
	const admin, everywhere = "key viewer auditor operator admin ", " here unbound"
	all := strings.Join(access.AllScopes(), " ")
	has := map[string]string{"ann": "person", "root": "person admin-person", "ann_bot": "room-agent that-agent",
		"root_bot": "room-agent", "registrant": "registrant", "worker": "worker", "scraper": "scraper"}
	key := func(name, fields, words string) {
		r.apiKey(name, "local", fields)
		has[name] = words
	}
	for role, implied := range map[string]string{"viewer": "", "auditor": "auditor ", "operator": "operator ", "admin": admin} {
		key(role, `"scopes":["admin:*"],"role":"`+role+`"`, "key viewer "+implied+all+everywhere)
	}
	// One key reads everything. Key n writes the resources whose number has bit n, so that a few keys tell all scopes apart.
	scoped := map[string][]string{"reader": regexp.MustCompile(`[\w-]+:read`).FindAllString(all, -1), "public": {"public-rooms:read"}}
	for i, scope := range regexp.MustCompile(`\w+:write`).FindAllString(all, -1) {
		for bit := 1; bit <= i+1; bit *= 2 {
			if name := fmt.Sprint("writer ", bit); (i+1)&bit != 0 {
				scoped[name] = append(scoped[name], scope)
			}
		}
	}
	for name, scopes := range scoped {
		words := strings.Join(scopes, " ")
		implied := strings.ReplaceAll(strings.Replace(words, "rooms:write", "", 1), ":write", ":read")
		key(name, `"role":"admin","scopes":["`+strings.Join(scopes, `","`)+`"]`, admin+words+" "+implied+everywhere)
	}
	r.create("default", "local", "GET /api/v1/projects/default")
	r.create("other", "local", `POST /api/v1/projects {"slug":"other","name":"Other"}`)
	key("bound", `"role":"admin","project_id":"$default"`, admin+all+" here")
	key("elsewhere", `"role":"admin","project_id":"$other"`, admin+all)
	key("expired", `"role":"admin","expires_in_days":1`, "")
	r.Clock.Advance(24 * time.Hour)
	key("revoked", `"role":"admin"`, "")
	r.apiKey("made by revoked", "revoked", `"role":"admin"`)
	r.create("registrant of revoked", "revoked", "POST /api/v1/registration-keys")
	r.want(204, "local", "DELETE /api/v1/api-keys/$revoked")

	r.person("ann", "user")
	r.person("root", "admin")
	r.person("disabled", "admin")
	r.create("plaza", "local", `POST /api/v1/rooms {"name":"plaza"}`)
	r.accept("guest", r.invite("local", "guest", `"room_id":"$plaza"`))
	r.keyOf("guest", `"rooms:read","rooms:write"`)
	has["guest"], has["guest_key"] = "person guest", admin+"guest public-rooms:read rooms:read rooms:write"+everywhere
	r.create("registrant", "ann", `POST /gateway/api-keys {"label":""}`)
	r.create("registrant of disabled", "disabled", `POST /gateway/api-keys {"label":""}`)
	r.want(200, "local", "POST /api/v1/people/$disabled/disable")
	r.create("worker", "local", `POST /api/v1/projects/default/agents {"name":"worker"}`)
	r.create("revoked_worker", "local", `POST /api/v1/projects/default/agents {"name":"revoked"}`)
	r.want(204, "local", "DELETE /api/v1/projects/default/agents/$revoked_worker")
	r.headers["scraper"] = keyHeader(scraperToken)
	return has
}

var wildcard = regexp.MustCompile(`\{\w+\}`)

// knock returns the status that a route answers with. That of a socket is read from its close code.
func (r *accessRig) knock(pattern string, h http.Header) int {
	r.t.Helper()
	method, path, _ := strings.Cut(pattern, "/")
	path = strings.NewReplacer("{slug}", "default", "{agent_id}", r.ids["ann_bot"], "{$}", "").Replace(path)
	url := r.URL() + "/" + wildcard.ReplaceAllString(path, absentID) + "?wait=0&timeout=0&follow=false&kind=agent&prefix=0000"
	if slices.Contains(strings.Split(path, "/"), "ws") || "/"+path == archiveconn.Path {
		return r.knockAtSocket("ws"+strings.TrimPrefix(url, "http"), h)
	}
	body := ""
	switch { // their protocols have the form of a body checked first
	case strings.HasSuffix(pattern, "/agent/events"):
		body = `{"frames":["x"]}`
	case strings.Contains(pattern, "/connection/"):
		body = `{"connection_id":"c","cursor":0,"room_id":"` + absentID + `","placements":{}}`
	}
	req, err := http.NewRequestWithContext(r.t.Context(), strings.TrimSpace(method), url, strings.NewReader(body))
	must(r.t, err)
	req.Header = h
	resp, err := r.Client().Do(req)
	must(r.t, err)
	defer resp.Body.Close()
	if resp.Header.Get("Content-Type") != "text/event-stream" {
		_, _ = io.Copy(io.Discard, resp.Body) // keeps the connection
	}
	return resp.StatusCode
}

func (r *accessRig) knockAtSocket(url string, h http.Header) int {
	r.t.Helper()
	conn, resp, err := (&websocket.Dialer{Subprotocols: []string{archiveconn.Subprotocol}}).Dial(url, h)
	if resp != nil && err != nil && (strings.Contains(url, archiveconn.Path) || strings.Contains(url, "/doctor/")) { // agents are refused on the socket only
		return resp.StatusCode
	}
	must(r.t, err)
	defer conn.Close()
	_ = conn.WriteMessage(websocket.TextMessage, []byte("no hello"))
	return socketEnd(r.t, conn) - 4000
}

// socketEnd reads up to the close frame and returns its code.
func socketEnd(t *testing.T, conn *websocket.Conn) int {
	t.Helper()
	err := conn.SetReadDeadline(time.Now().Add(appliancetest.Wait))
	for err == nil {
		_, _, err = conn.ReadMessage()
	}
	var end *websocket.CloseError
	if !errors.As(err, &end) {
		t.Fatal(err)
	}
	return end.Code
}

// TestEveryRouteAndCaller holds each route of each door to testdata/rights/routes.txt.
func TestEveryRouteAndCaller(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen(), configure(everyDoor)))
	has := r.everyCaller()
	decided := map[string][]string{}
	var heading []string
	for _, line := range decisions(t, "routes.txt") {
		if line[0] == '[' {
			heading = strings.Fields(strings.Trim(line, "[]"))
		} else {
			decided[line] = heading
		}
	}
	for _, h := range r.headers { // the first use of a key is a write
		r.knock("GET /api/v1/whoami", h)
	}
	r.Faults.FailCommits(appliancetest.ErrDatabase) // so that whoever is let in changes nothing for the next
	patterns := slices.DeleteFunc(slices.Clone(r.Appliance().Patterns()), ofConsole)
	for _, pattern := range patterns {
		if d := decided[pattern]; d != nil {
			r.checkRoute(pattern, d[0], d[1:], has)
		} else {
			t.Errorf("%s: decide in testdata/rights/routes.txt who may call it", pattern)
		}
		delete(decided, pattern)
	}
	if len(decided) > 0 {
		t.Errorf("decided, but no routes: %v", decided)
	}
	t.Logf("%d routes, %d callers", len(patterns), len(r.headers))
}

func (r *accessRig) checkRoute(pattern, list string, needs []string, has map[string]string) {
	if strings.Contains(pattern, "{slug}") {
		needs = slices.Concat(needs, []string{"here"})
	}
	var welcome http.Header
	own := list == "own"
	for name, h := range r.headers {
		words := strings.Fields("anybody " + has[name])
		if !slices.Contains(words, "guest") {
			words = append(words, "no-guest")
		}
		may := !slices.ContainsFunc(needs, func(need string) bool {
			return !slices.ContainsFunc(strings.Split(need, "|"), func(one string) bool { return slices.Contains(words, one) })
		})
		if got := r.knock(pattern, h); may == (got == 401 || got == 403) {
			r.t.Errorf("%s as %s: %d, but it is for %v", pattern, name, got, needs)
		}
		if may && !(strings.HasSuffix(pattern, " /mcp") && slices.Contains(words, "key")) { // there a key is behind two lists
			welcome = h.Clone()
		}
		if may && own {
			list = map[bool]string{true: "agent", false: "api"}[name == "worker"]
		}
	}
	if welcome == nil {
		return
	}
	for on, addr := range onlyOn {
		welcome.Set("X-Forwarded-For", addr)
		if got := r.knock(pattern, welcome); (got != 403) != (list == on || list == "none") {
			r.t.Errorf("%s from the %s allowlist: %d, but it is behind %s", pattern, on, got, list)
		}
	}
}

func TestDocsNameTheScopesThatExist(t *testing.T) {
	t.Parallel()
	const slackScope = "connections:write"
	scope := regexp.MustCompile(`[a-z-]+:(read\b|write\b|\*)`)
	pages := []string{"../../README.md"}
	for _, dir := range []string{"docs", "docs/reference", "docs/dev"} {
		found, err := filepath.Glob("../../" + dir + "/*.md")
		must(t, err)
		pages = append(pages, found...)
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		must(t, err)
		for _, named := range scope.FindAllString(strings.ReplaceAll(string(text), "**", ""), -1) {
			if named != slackScope && !slices.Contains(access.AllScopes(), named) {
				t.Errorf("%s names the scope %s, which no key can have", page, named)
			}
		}
	}
	manual, err := os.ReadFile("../../docs/reference/security.md")
	must(t, err)
	for _, exists := range access.AllScopes() {
		if !strings.Contains(string(manual), "`"+exists+"`") {
			t.Errorf("reference/security.md does not name the scope %s", exists)
		}
	}
	row := func(role access.Role) []string {
		return scope.FindAllString(string(regexp.MustCompile(`\n\| `+string(role)+` \|.*`).Find(manual)), -1)
	}
	for role, told := range map[access.Role][]string{access.Viewer: row(access.Viewer), access.Admin: row(access.Admin),
		access.Auditor: append(row(access.Viewer), row(access.Auditor)...), access.Operator: append(row(access.Viewer), row(access.Operator)...)} {
		if want := access.DefaultScopes(role); !slices.Equal(told, want) {
			t.Errorf("reference/security.md gives %s %v, want %v", role, told, want)
		}
	}
}
