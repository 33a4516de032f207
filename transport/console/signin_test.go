package console_test

import (
	"bytes"
	"encoding/json"
	"html"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

const (
	goodPassword = " correct horse " // the spaces count
	linkGone     = "expired or was already used"
)

// stoppedClock is a server whose time passes only when the test says so.
func stoppedClock(t *testing.T, opts ...appliancetest.Option) *appliancetest.Server {
	return appliancetest.Start(t, append(opts, appliancetest.WithFakeClock(time.Now().Truncate(time.Minute)))...)
}

func newAccount(s *appliancetest.Server, email string) (id string) {
	var p shape.Person
	s.Do("POST", "/people", map[string]any{"name": hostile, "email": email, "password": goodPassword}, 201, &p)
	return p.ID
}

// oneTimeLink asks the admin socket for a link.
func oneTimeLink(s *appliancetest.Server, path string, body any) string {
	var made shape.OneTimeLink
	s.Do("POST", path, body, 201, &made)
	return made.URL
}

// capture is the first group of a pattern in the page.
func (p seen) capture(pattern string) string {
	p.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(p.html)
	if found == nil {
		p.t.Fatalf("%s has no %s: %s", p.path, pattern, p.text())
	}
	return html.UnescapeString(found[1])
}

func (p seen) handedOut() string { return p.capture(`(?s)<pre[^>]*>(.*?)</pre>`) }

// answer sends the page's form as a browser would: to its action, with its hidden fields.
func (v *visitor) answer(p seen, pairs ...string) seen {
	v.t.Helper()
	form := p.capture(`(?s)(<form class="form.*?</form>)`)
	for _, m := range regexp.MustCompile(`type="hidden" name="(\w+)" value="(.*?)"`).FindAllStringSubmatch(form, -1) {
		pairs = append(pairs, m[1], m[2])
	}
	return v.post(p.capture(`<form class="form[^>]* action="/console(.*?)"`), pairs...)
}

func (v *visitor) openLink(link string) seen { return v.post("/in/link", "code", link) }

func (v *visitor) wantSignedIn(want bool) {
	v.t.Helper()
	if p := v.get("/account").shows(); (p.path == "/account") != want {
		v.t.Errorf("signed in: want %v, but the account page led to %s", want, p.path)
	}
}

// atGateway calls the gateway with the visitor's cookies.
func (v *visitor) atGateway(method, path string, body any, want int) *http.Response {
	v.t.Helper()
	return v.sendJSON(method, "/gateway"+path, body, want)
}

func (v *visitor) sendJSON(method, path string, body any, want int) *http.Response {
	v.t.Helper()
	text, _ := json.Marshal(body)
	r, _ := http.NewRequestWithContext(v.t.Context(), method, v.s.URL()+path, bytes.NewReader(bytes.TrimPrefix(text, []byte("null"))))
	r.Header = v.header.Clone()
	answer, err := v.client.Do(r)
	if err != nil {
		v.t.Fatal(err)
	}
	v.t.Cleanup(func() { answer.Body.Close() })
	if answer.StatusCode != want {
		v.t.Fatalf("%s %s: status %d, want %d", method, path, answer.StatusCode, want)
	}
	return answer
}

func wantAudited(t *testing.T, s *appliancetest.Server, actions ...string) {
	t.Helper()
	for _, action := range actions {
		if s.Count("SELECT count(*) FROM audit_log WHERE action = ?", action) == 0 {
			t.Errorf("no audit row %s", action)
		}
	}
}

func TestFirstRun(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := stoppedClock(t)
	v := stranger(t, s)
	welcome := v.get("/").shows("Welcome", "signalbox console link").lacks("Password", "API key")
	late := oneTimeLink(s, "/console-links", nil)
	s.Clock.Advance(15 * time.Minute)
	v.answer(welcome, "code", late).is(410, linkGone)

	link, err := s.Appliance().FirstLink(t.Context())
	if err != nil || !strings.HasPrefix(link, s.URL()+"/console/in#") {
		t.Fatalf("link %q, %v", link, err)
	}
	setup := v.answer(welcome, "code", link).shows("Create your admin account", "only this browser")
	stranger(t, s).openLink(link).is(410, linkGone)
	v.get("/account").shows("one-time link", "admin in all projects")
	v.answer(setup, "name", hostile, "email", "ada@example.org", "password", "short").is(422, "at least 8")
	v.answer(setup, "name", hostile, "email", "operator@localhost", "password", goodPassword).is(422)
	v.answer(setup, "name", hostile, "email", "Ada@example.org", "password", goodPassword).shows()
	v.get("/account").shows(hostile, "ada@example.org", "admin in all projects", "admin of all rooms")
	v.get("/sessions").shows("1 active session")
	v.get("/account/new").is(403)
	if link, err := s.Appliance().FirstLink(t.Context()); link != "" || err != nil {
		t.Errorf("a link although there is an admin: %v", err)
	}

	v.post("/out").shows("Sign in").lacks("has ended")
	form := v.get("/sessions?a=b")
	v.answer(form, "email", "ada@example.org", "password", strings.TrimSpace(goodPassword)).is(401, "Wrong")
	if got := v.answer(form, "email", "ada@example.org", "password", goodPassword).shows().path; got != "/sessions?a=b" {
		t.Errorf("came back to %s", got)
	}

	local := stranger(t, s)
	local.openLink(oneTimeLink(s, "/console-links", nil)).shows().lacks("Create your admin account")
	if !strings.Contains(local.get("/").html, "Local admin") {
		t.Error("the header does not name the local admin")
	}
	s.Restart()
	local.wantSignedIn(true)
	s.Clock.Advance(12 * time.Hour)
	local.get("/").shows("Your session has ended")
	v.wantSignedIn(true)
	wantAudited(t, s, "console.link.created", "session.started", "person.created", "membership.granted", "person.login", "session.ended")
}

func TestFirstAdminWhoHasAnAccountKeepsIt(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	newAccount(s, "ada@example.org")
	v := signedInAs(t, s, "ada@example.org", goodPassword)
	v.get("/account").shows("None. Ask an admin")
	setup := v.openLink(oneTimeLink(s, "/console-links", nil))
	v.answer(setup, "name", "x", "email", "ada@example.org", "password", "another password").is(422, "existing account")
	v.answer(setup, "name", "x", "email", "ada@example.org", "password", goodPassword).shows()
	v.get("/account").shows(hostile, "admin in all projects")
}

func TestSignInRefusals(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := stoppedClock(t)
	newAccount(s, "ada@example.org")
	v := signedIn(t, s, "viewer")
	v.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for _, next := range []string{"https://elsewhere.invalid/console/", "//elsewhere.invalid", "/console/../api", `/console/\x`, "/gateway"} {
		if to := v.get("/in/done?next=" + next).is(303).header.Get("Location"); to != "/console/" {
			t.Errorf("next=%s leads to %s", next, to)
		}
	}

	v = stranger(t, s)
	v.post("/in/key", "key", "z4k_wrong").is(401, "Invalid API key")
	v.post("/sessions/"+uuid.NewString()+"/end").is(401, "Nothing was changed")
	v.get("/in/forgot").shows("Ask an admin")
	for range 10 {
		v.post("/in", "email", "ada@example.org", "password", "a guess").is(401)
	}
	v.post("/in", "email", "ada@example.org", "password", goodPassword).is(429, "Too many")
	s.Clock.Advance(15 * time.Minute)
	v.client.Jar = nil
	v.post("/in", "email", "ada@example.org", "password", goodPassword).is(401, "cookie did not come back").lacks("HTTPS")
}

func TestSessionCookieBehindAProxy(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t, appliancetest.WithConfig(func(c *config.Config) {
		c.Server.BehindProxy, c.Server.PublicURL, c.Server.APIIPAllowlist = true, "https://home.invalid/box", config.Prefixes{netip.MustParsePrefix("192.0.2.0/24")}
	}))
	v := stranger(t, s)
	v.client.Jar, v.client.CheckRedirect = nil, func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for proto, secure := range map[string]bool{"https": true, "http": false} {
		v.header.Set("X-Forwarded-Proto", proto)
		c, err := http.ParseSetCookie(v.openLink(oneTimeLink(s, "/console-links", nil)).is(303).header.Get("Set-Cookie"))
		if err != nil || c.Secure != secure || !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || c.Path != "/box/" || len(c.Value) != 43 {
			t.Errorf("over %s: %+v, %v", proto, c, err)
		}
	}
	v.header.Del("X-Forwarded-Proto")
	for origin, want := range map[string]int{"https://elsewhere.invalid": 403, "https://home.invalid": 401} { // the proxy sends its own Host
		browser := stranger(t, s)
		browser.header.Set("Origin", origin)
		browser.atGateway("POST", "/auth/logout", nil, want)
	}
	v.get("/in/done").is(401, "HTTPS only", "server.behind_proxy")
	v.post("/in/key", "key", "z4k_any").is(403, "server.api_ip_allowlist")
}
