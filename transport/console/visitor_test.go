package console_test

import (
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/console"
)

// hostile is text that must stay text. Every answer is checked for it.
const hostile = `<script>alert("x")</script>`

// visitor is a browser without scripts.
type visitor struct {
	t      testing.TB
	s      *appliancetest.Server
	client *http.Client
	header http.Header // sent with every request
	// password is what the visitor signed in with. post gives it to the forms that ask again, unless the test gives another.
	password string
}

func stranger(t testing.TB, s *appliancetest.Server) *visitor {
	client := *s.Client()
	client.Jar, _ = cookiejar.New(nil)
	return &visitor{t: t, s: s, client: &client, header: http.Header{"Accept": {"text/html"}}}
}

// signedIn is a visitor with a new API key of that role in all projects.
func signedIn(t testing.TB, s *appliancetest.Server, role string) *visitor {
	var key struct{ Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": role, "role": role}, http.StatusCreated, &key)
	return signedInWithKey(t, s, key.Token)
}

func signedInWithKey(t testing.TB, s *appliancetest.Server, key string) *visitor {
	t.Helper()
	v := stranger(t, s)
	v.post("/in/key", "key", key, "next", s.Config.Server.PathPrefix()+"/console/account").shows("Account")
	v.password = key
	return v
}

// signedInAs is a person who has given their password.
func signedInAs(t testing.TB, s *appliancetest.Server, email, password string) *visitor {
	t.Helper()
	v := stranger(t, s)
	v.post("/in", "email", email, "password", password, "next", s.Config.Server.PathPrefix()+"/console/account").shows("Account")
	v.password = password
	return v
}

// seen is the page at the end of all redirects.
type seen struct {
	t      testing.TB
	status int
	path   string // below console.Prefix, with its query
	header http.Header
	html   string
}

// get opens a path below console.Prefix.
func (v *visitor) get(path string) seen {
	v.t.Helper()
	return v.send("GET", path, nil)
}

// post sends a form of names and values.
func (v *visitor) post(path string, pairs ...string) seen {
	v.t.Helper()
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Add(pairs[i], pairs[i+1])
	}
	if v.password != "" && !form.Has("current_password") {
		form.Set("current_password", v.password)
	}
	return v.send("POST", path, form)
}

// submit sends the first form of a page's main part with its hidden fields.
func (v *visitor) submit(p seen, pairs ...string) seen {
	v.t.Helper()
	_, main, _ := strings.Cut(p.html, "<main")
	m := regexp.MustCompile(`(?s)<form[^>]* method="post" action="([^"]*)".*?</form>`).FindStringSubmatch(main)
	if m == nil {
		v.t.Fatalf("%s has no form: %.2000s", p.path, p.text())
	}
	for _, input := range regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)"`).FindAllStringSubmatch(m[0], -1) {
		pairs = append(pairs, input[1], html.UnescapeString(input[2]))
	}
	return v.post(strings.TrimPrefix(html.UnescapeString(m[1]), console.Prefix), pairs...)
}

func (v *visitor) send(method, path string, form url.Values) seen {
	v.t.Helper()
	r, err := http.NewRequestWithContext(v.t.Context(), method, v.s.URL()+console.Prefix+path, strings.NewReader(form.Encode()))
	if err != nil {
		v.t.Fatal(err)
	}
	r.Header = v.header.Clone()
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	answer, err := v.client.Do(r)
	if err != nil {
		v.t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		v.t.Fatal(err)
	}
	p := seen{v.t, answer.StatusCode, strings.TrimPrefix(answer.Request.URL.RequestURI(), console.Prefix), answer.Header, string(body)}
	for _, mark := range []string{"<script>alert", "ZgotmplZ", "&lt;nil&gt;", " style="} {
		if strings.Contains(p.html, mark) {
			v.t.Errorf("%s %s contains %q", method, path, mark)
		}
	}
	return p
}

// text is what the main part says, with one space for every run of tags and spaces.
func (p seen) text() string {
	rest, _, _ := strings.Cut(p.html[max(strings.Index(p.html, "<main"), 0):], "</main>")
	rest = strings.ReplaceAll(rest, "<wbr>", "")
	var text strings.Builder
	for rest != "" { // by hand: a regular expression is very slow under the race detector
		before, tag, _ := strings.Cut(rest, "<")
		text.WriteString(before + " ")
		_, rest, _ = strings.Cut(tag, ">")
	}
	return strings.Join(strings.Fields(html.UnescapeString(text.String())), " ")
}

// shows wants status 200 and all these texts.
func (p seen) shows(texts ...string) seen {
	p.t.Helper()
	return p.is(http.StatusOK, texts...)
}

func (p seen) is(status int, texts ...string) seen {
	p.t.Helper()
	all := p.text()
	if p.status != status {
		p.t.Fatalf("%s: status %d, want %d: %.2000s", p.path, p.status, status, all)
	}
	for _, text := range texts {
		if !strings.Contains(all, text) {
			p.t.Errorf("%s lacks %q: %.2000s", p.path, text, all)
		}
	}
	return p
}

func (p seen) lacks(texts ...string) seen {
	p.t.Helper()
	all := p.text()
	for _, text := range texts {
		if strings.Contains(all, text) {
			p.t.Errorf("%s shows %q: %.2000s", p.path, text, all)
		}
	}
	return p
}
